package actual

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type targetGroupResponses struct {
	found      []elbtypes.TargetGroup
	attributes map[string]attributes // by ARN
}

func observeTargetGroups(ctx context.Context, o *discovery) (err error) {
	o.targetGroups.found, err = o.scope.Balancers.targetGroups.get(ctx, func() ([]elbtypes.TargetGroup, error) {
		pages := elb.NewDescribeTargetGroupsPaginator(o.clients.ELB, &elb.DescribeTargetGroupsInput{PageSize: page400})
		return awsapi.CollectPages(ctx, pages, func(p *elb.DescribeTargetGroupsOutput) []elbtypes.TargetGroup { return p.TargetGroups })
	})
	return err
}

func observeTargetGroupAttributes(ctx context.Context, o *discovery) (err error) {
	var arns []string
	for _, g := range o.targetGroups.found {
		if ident, _ := o.identifyTargetGroup(g); ident.name != "" {
			arns = append(arns, aws.ToString(g.TargetGroupArn))
		}
	}

	o.targetGroups.attributes, err = fetchByKey(ctx, arns, func(ctx context.Context, arn string) (attributes, error) {
		out, err := o.clients.ELB.DescribeTargetGroupAttributes(ctx, &elb.DescribeTargetGroupAttributesInput{TargetGroupArn: &arn})
		if err != nil {
			return nil, err
		}
		return convertAttributes(out.Attributes, func(a elbtypes.TargetGroupAttribute) (*string, *string) { return a.Key, a.Value }), nil
	})
	return err
}

// identifyTargetGroup returns the name and ownership of a target group that the cluster owns or the manifest names by ARN. For
// any other group the name is empty, and reason is set if the user should be told why it is not managed. Kubernetes controllers
// also create target groups with the cluster's tags, but only kops sets the Name tag to the group's AWS name, or a revision.
func (o *discovery) identifyTargetGroup(g elbtypes.TargetGroup) (ident identity, reason string) {
	arn := aws.ToString(g.TargetGroupArn)
	tags := o.loadBalancers.tags[arn]
	switch {
	case o.isShared(topology.KindTargetGroup, arn):
		return identity{arn, topology.Shared}, ""
	case !o.hasOwnershipTags(tags) || tags[tagService] != "" || tags[topology.TagName] == "":
		return identity{}, ""
	case o.hasNewerRevision(tags):
		return identity{}, "a newer revision took its place"
	case tags[topology.TagName] != aws.ToString(g.TargetGroupName) && revisionOf(tags) == 0:
		return identity{}, fmt.Sprintf("the target group is named %q, unlike its Name tag", aws.ToString(g.TargetGroupName))
	}
	return identity{tags[topology.TagName], topology.Owned}, ""
}

func (o *discovery) hasNewerRevision(tags topology.Tags) bool {
	return slices.ContainsFunc(o.targetGroups.found, func(g elbtypes.TargetGroup) bool {
		other := o.loadBalancers.tags[aws.ToString(g.TargetGroupArn)]
		return other[topology.TagName] == tags[topology.TagName] && o.hasOwnershipTags(other) && revisionOf(other) > revisionOf(tags)
	})
}

// convertTargetGroups adds the target groups that the cluster owns or the manifest names by ARN to the observed resources.
func convertTargetGroups(o *discovery) {
	for _, found := range o.targetGroups.found {
		arn := aws.ToString(found.TargetGroupArn)
		tags := maps.Clone(o.loadBalancers.tags[arn])
		delete(tags, topology.TagRevision)

		ident, reason := o.identifyTargetGroup(found)
		if reason != "" {
			o.addLeftover(candidate{kind: topology.KindTargetGroup, id: arn, tags: tags}, reason)
		}
		if ident.name == "" {
			continue
		}

		group := topology.TargetGroup{
			Name:                  ident.name,
			VPC:                   o.refByID(found.VpcId),
			Port:                  int(aws.ToInt32(found.Port)),
			Protocol:              string(found.Protocol),
			HealthProtocol:        string(found.HealthCheckProtocol),
			HealthInterval:        int(aws.ToInt32(found.HealthCheckIntervalSeconds)),
			HealthyThreshold:      int(aws.ToInt32(found.HealthyThresholdCount)),
			UnhealthyThreshold:    int(aws.ToInt32(found.UnhealthyThresholdCount)),
			DeregistrationDelay:   o.targetGroups.attributes[arn].intValue("deregistration_delay.timeout_seconds"),
			ConnectionTermination: o.targetGroups.attributes[arn].boolValue("deregistration_delay.connection_termination.enabled"),
			Tags:                  tags,
			Ownership:             ident.owner,
		}
		if found.HealthCheckProtocol != elbtypes.ProtocolEnumTcp {
			group.HealthPath = aws.ToString(found.HealthCheckPath)
		}
		o.addResource(arn, group)
	}
}

// attributes are the key-value settings of a load balancer or target group.
type attributes map[string]string

func convertAttributes[T any](list []T, pair func(T) (key, value *string)) attributes {
	a := attributes{}
	for _, entry := range list {
		key, value := pair(entry)
		a[aws.ToString(key)] = aws.ToString(value)
	}
	return a
}

func (a attributes) boolValue(key string) bool { return a[key] == "true" }

func (a attributes) intValue(key string) int {
	n, _ := strconv.Atoi(a[key]) // zero if there is none
	return n
}
