package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// tagChange lists the tags to set on a resource and to remove from it. It never contains reserved keys ("aws:…").
type tagChange struct {
	set topology.Tags
	// drop lists the keys to remove, sorted. It is empty for resources, such as subnets, on which Quorate keeps tags that others
	// added.
	drop []string
}

func (c tagChange) isEmpty() bool { return len(c.set) == 0 && len(c.drop) == 0 }

// tagChangeOf builds a tagChange from the "tags[KEY]" fields of a change.
func tagChangeOf(change diff.Change) tagChange {
	result := tagChange{set: topology.Tags{}}
	wanted := topology.TagsOf(change.Want)
	for _, f := range change.Fields {
		key, ok := strings.CutPrefix(f.Path, "tags[")
		key = strings.TrimSuffix(key, "]")
		if !ok || strings.HasPrefix(key, topology.TagAWSReserved) {
			continue
		}

		if value, keep := wanted[key]; keep {
			result.set[key] = value
		} else {
			result.drop = append(result.drop, key)
		}
	}

	slices.Sort(result.drop)
	return result
}

// ec2Tagger sets and removes the tags of EC2 resources.
type ec2Tagger interface {
	CreateTags(context.Context, *ec2.CreateTagsInput, ...func(*ec2.Options)) (*ec2.CreateTagsOutput, error)
	DeleteTags(context.Context, *ec2.DeleteTagsInput, ...func(*ec2.Options)) (*ec2.DeleteTagsOutput, error)
}

var resourceNotPropagated = NotVisibleYet("the resource")

// tagEC2 applies a tag change to any EC2 resource.
func (e env) tagEC2(ctx context.Context, id string, tags tagChange) error {
	return setEC2Tags(ctx, e.clients.EC2, id, tags)
}

func setEC2Tags(ctx context.Context, api ec2Tagger, id string, tags tagChange) error {
	if err := createEC2Tags(ctx, api, []string{id}, tags.set); err != nil {
		return err
	}
	return deleteEC2Tags(ctx, api, []string{id}, tags.drop)
}

func createEC2Tags(ctx context.Context, api ec2Tagger, ids []string, tags topology.Tags) error {
	if len(tags) == 0 {
		return nil
	}

	_, err := api.CreateTags(ctx, &ec2.CreateTagsInput{Resources: ids, Tags: awsapi.EC2Tags(tags)})
	return RequeueIfBusy(err, resourceNotPropagated)
}

func deleteEC2Tags(ctx context.Context, api ec2Tagger, ids, keys []string) error {
	if len(keys) == 0 {
		return nil // a request without keys would remove all tags
	}

	var removed []ec2types.Tag
	for _, key := range keys {
		removed = append(removed, ec2types.Tag{Key: aws.String(key)})
	}
	_, err := api.DeleteTags(ctx, &ec2.DeleteTagsInput{Resources: ids, Tags: removed})
	return RequeueIfBusy(err, resourceNotPropagated)
}

// ownedByNameFilters returns EC2 filters that match the cluster's ownership tag and the Name tag of want.
func (e env) ownedByNameFilters(want topology.Resource) []ec2types.Filter {
	return append(ownedFilters(e.cluster), awsapi.Filter("tag:"+topology.TagName, topology.TagsOf(want)[topology.TagName]))
}

// ownedFilters returns EC2 filters that match the cluster's ownership tag.
func ownedFilters(cluster string) []ec2types.Filter {
	return []ec2types.Filter{awsapi.Filter("tag:"+topology.OwnershipTag(cluster), string(topology.Owned))}
}

// isOwnershipTag reports whether the tag marks a resource as owned by the cluster.
func isOwnershipTag(cluster string, key, value *string) bool {
	return aws.ToString(key) == topology.OwnershipTag(cluster) && aws.ToString(value) == string(topology.Owned)
}

// MarkApplied sets the tag quorate.dev/applied on the security groups with the given IDs. The tag records that
// Quorate has fully applied the cluster, even if the state store is lost later. It is idempotent.
func MarkApplied(ctx context.Context, clients awsapi.Clients, ids []string) error {
	err := awsapi.ForEachBatch(ids, awsapi.MaxTaggedResources, func(batch []string) error {
		_, err := clients.EC2.CreateTags(ctx, &ec2.CreateTagsInput{
			Resources: batch,
			Tags:      awsapi.EC2Tags(topology.Tags{topology.TagApplied: "true"}),
		})
		return err
	})
	if err != nil {
		return fmt.Errorf("tag %d security groups with %s: %w", len(ids), topology.TagApplied, err)
	}
	return nil
}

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
