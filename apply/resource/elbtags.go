package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// elbTagger reads and writes the tags of load balancers and target groups.
type elbTagger interface {
	DescribeTags(context.Context, *elb.DescribeTagsInput, ...func(*elb.Options)) (*elb.DescribeTagsOutput, error)
	AddTags(context.Context, *elb.AddTagsInput, ...func(*elb.Options)) (*elb.AddTagsOutput, error)
	RemoveTags(context.Context, *elb.RemoveTagsInput, ...func(*elb.Options)) (*elb.RemoveTagsOutput, error)
}

func setELBTags(ctx context.Context, api elbTagger, arn string, tags tagChange) error {
	if len(tags.set) > 0 {
		_, err := api.AddTags(ctx, &elb.AddTagsInput{ResourceArns: []string{arn}, Tags: elbTags(tags.set)})
		if err != nil {
			return RequeueIfBusy(err, resourceNotPropagated)
		}
	}

	if len(tags.drop) == 0 {
		return nil
	}
	_, err := api.RemoveTags(ctx, &elb.RemoveTagsInput{ResourceArns: []string{arn}, TagKeys: tags.drop})
	return RequeueIfBusy(err, resourceNotPropagated)
}

func (e env) tagELB(ctx context.Context, arn string, tags tagChange) error {
	return setELBTags(ctx, e.clients.ELB, arn, tags)
}

// adoptELB returns arn if the cluster owns that load balancer or target group. Otherwise it reports the name conflict.
func (e env) adoptELB(ctx context.Context, ref topology.Ref, arn *string, conflict error) (string, error) {
	owner, err := getELBTag(ctx, e.clients.ELB, aws.ToString(arn), topology.OwnershipTag(e.cluster))
	if err != nil {
		return "", fmt.Errorf("check who owns the existing resource: %w", err)
	}
	if owner != string(topology.Owned) {
		return "", foreignNameError(ref, conflict)
	}
	return aws.ToString(arn), nil
}

// getELBTag returns the value of one tag of a load balancer or target group, or "" if the tag is not set.
func getELBTag(ctx context.Context, api elbTagger, arn, key string) (string, error) {
	out, err := api.DescribeTags(ctx, &elb.DescribeTagsInput{ResourceArns: []string{arn}})
	if err != nil {
		return "", RequeueIfBusy(err, resourceNotPropagated)
	}

	for _, d := range out.TagDescriptions {
		for _, tag := range d.Tags {
			if aws.ToString(tag.Key) == key {
				return aws.ToString(tag.Value), nil
			}
		}
	}
	return "", nil
}

func elbTags(tags topology.Tags) []elbtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) elbtypes.Tag { return elbtypes.Tag{Key: key, Value: value} })
}
