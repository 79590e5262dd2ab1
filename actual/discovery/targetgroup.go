package discovery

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
	"github.com/quorate/quorate/internal/topology"
)

type targetGroupResponses struct {
	found      []elbtypes.TargetGroup
	attributes map[string]attributes // by ARN
}

// observeTargetGroups lists the target groups of the whole region, because ELB cannot filter by tag.
func observeTargetGroups(ctx context.Context, o *discovery) error {
	groups, err := o.scope.Balancers.targetGroups.get(ctx, func() ([]elbtypes.TargetGroup, error) {
		pages := elb.NewDescribeTargetGroupsPaginator(o.clients.ELB, &elb.DescribeTargetGroupsInput{PageSize: page400})
		return awsapi.CollectPages(ctx, pages, func(p *elb.DescribeTargetGroupsOutput) []elbtypes.TargetGroup { return p.TargetGroups })
	})
	if err != nil {
		return fmt.Errorf("list the region's target groups: %w", err)
	}

	o.targetGroups.found = groups
	return nil
}

func observeTargetGroupAttributes(ctx context.Context, o *discovery) (err error) {
	if o.scope.HealthOnly {
		return nil // they cost a call for each group, and only a plan compares them
	}

	var arns []string
	for _, group := range o.targetGroups.found {
		if ident, _ := o.identifyTargetGroup(group); ident.name != "" {
			arns = append(arns, aws.ToString(group.TargetGroupArn))
		}
	}

	o.targetGroups.attributes, err = fetchByKey(ctx, arns, o.readTargetGroupAttributes)
	return err
}

func (o *discovery) readTargetGroupAttributes(ctx context.Context, arn string) (attributes, error) {
	out, err := o.clients.ELB.DescribeTargetGroupAttributes(ctx, &elb.DescribeTargetGroupAttributesInput{TargetGroupArn: &arn})
	if err != nil {
		return nil, fmt.Errorf("read the attributes of %s: %w", arn, err)
	}
	return convertAttributes(out.Attributes, func(a elbtypes.TargetGroupAttribute) (*string, *string) { return a.Key, a.Value }), nil
}

// identifyTargetGroup returns the name and ownership of a target group that the cluster owns or the manifest names by ARN. For
// any other group the name is empty, and reason is set if the user should be told why it is not managed. Kubernetes controllers
// also create target groups with the cluster's tags, but only kops sets the Name tag to the group's AWS name, or a revision.
func (o *discovery) identifyTargetGroup(group elbtypes.TargetGroup) (ident identity, reason string) {
	arn := aws.ToString(group.TargetGroupArn)
	tags := o.loadBalancers.tags[arn]
	switch {
	case o.isShared(topology.KindTargetGroup, arn):
		return identity{name: arn, owner: topology.Shared}, ""
	case !o.hasOwnershipTags(tags) || tags[tagService] != "" || tags[topology.TagName] == "":
		return identity{}, ""
	case o.hasNewerRevision(tags):
		return identity{}, "a newer revision has replaced it"
	case tags[topology.TagName] != aws.ToString(group.TargetGroupName) && revisionOf(tags) == 0:
		return identity{}, fmt.Sprintf("the target group is named %q, unlike its Name tag", aws.ToString(group.TargetGroupName))
	}
	return identity{name: tags[topology.TagName], owner: topology.Owned}, ""
}

func (o *discovery) hasNewerRevision(tags topology.Tags) bool {
	return slices.ContainsFunc(o.targetGroups.found, func(group elbtypes.TargetGroup) bool {
		other := o.loadBalancers.tags[aws.ToString(group.TargetGroupArn)]
		isSameGroup := other[topology.TagName] == tags[topology.TagName] && o.hasOwnershipTags(other)
		return isSameGroup && revisionOf(other) > revisionOf(tags)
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
	converted := attributes{}
	for _, entry := range list {
		key, value := pair(entry)
		converted[aws.ToString(key)] = aws.ToString(value)
	}
	return converted
}

func (a attributes) boolValue(key string) bool { return a[key] == "true" }

func (a attributes) intValue(key string) int {
	n, _ := strconv.Atoi(a[key]) // zero if there is none
	return n
}
