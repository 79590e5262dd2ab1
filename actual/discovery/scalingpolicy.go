package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeScalingPolicies reads only the groups with [topology.TagScaling], because AWS needs one call per group and most groups
// have no policy.
func observeScalingPolicies(ctx context.Context, o *discovery) (err error) {
	groups := o.groupNamesWithTag(topology.TagScaling)
	o.scalingPolicies, err = fetchLists(ctx, groups, awsapi.IgnoreNotFound(o.listScalingPolicies))
	return err
}

func (o *discovery) listScalingPolicies(ctx context.Context, group string) ([]asgtypes.ScalingPolicy, error) {
	pages := autoscaling.NewDescribePoliciesPaginator(o.clients.AutoScaling, &autoscaling.DescribePoliciesInput{
		AutoScalingGroupName: &group,
		MaxRecords:           page100,
	})
	policies, err := awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribePoliciesOutput) []asgtypes.ScalingPolicy {
		return p.ScalingPolicies
	})
	if err != nil {
		return nil, fmt.Errorf("list the scaling policies of Auto Scaling group %s: %w", group, err)
	}
	return policies, nil
}

// convertScalingPolicies adds the policies whose names start with "quorate-" to the observed resources. Policies added by users
// or other tools are ignored.
func convertScalingPolicies(o *discovery) {
	for _, found := range o.scalingPolicies {
		name := aws.ToString(found.PolicyName)
		group := groupRef(found.AutoScalingGroupName)
		if o.resources[group] == nil || !topology.IsScalingName(name) {
			continue
		}

		policy := topology.ScalingPolicy{
			Name:      name,
			Group:     group,
			Type:      aws.ToString(found.PolicyType),
			Enabled:   found.Enabled == nil || *found.Enabled,
			Ownership: topology.Owned,
		}
		if tracking := found.TargetTrackingConfiguration; tracking != nil {
			policy.Target = aws.ToFloat64(tracking.TargetValue)
			policy.ScaleIn = !aws.ToBool(tracking.DisableScaleIn)
			policy.Metric = trackedMetric(tracking)
		}
		o.addResource(policy.Ref().Name, policy)
	}
}

// trackedMetric returns the name of the predefined metric that a policy tracks. For a custom metric it returns "customized",
// which never matches a manifest.
func trackedMetric(tracking *asgtypes.TargetTrackingConfiguration) string {
	if tracking.PredefinedMetricSpecification == nil {
		return "customized"
	}
	return string(tracking.PredefinedMetricSpecification.PredefinedMetricType)
}
