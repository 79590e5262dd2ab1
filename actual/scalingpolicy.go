package actual

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeScalingPolicies reads only the groups with [topology.TagScaling], because AWS needs one call per group and most groups
// have no policy.
func observeScalingPolicies(ctx context.Context, o *discovery) error {
	responses, err := awsapi.MapConcurrently(ctx, o.groupNamesWithTag(topology.TagScaling),
		awsapi.IgnoreNotFound(func(ctx context.Context, group *string) ([]asgtypes.ScalingPolicy, error) {
			pages := autoscaling.NewDescribePoliciesPaginator(o.clients.AutoScaling, &autoscaling.DescribePoliciesInput{
				AutoScalingGroupName: group,
				MaxRecords:           page100,
			})
			return awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribePoliciesOutput) []asgtypes.ScalingPolicy {
				return p.ScalingPolicies
			})
		}))
	o.scalingPolicies = slices.Concat(responses...)
	return err
}

// convertScalingPolicies adds the policies whose names start with "quorate-" to the observed resources. Policies added by users
// or other tools are ignored.
func convertScalingPolicies(o *discovery) {
	for _, p := range o.scalingPolicies {
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(p.AutoScalingGroupName)}
		if _, inTopology := o.resources[group]; !inTopology || !topology.IsScalingName(aws.ToString(p.PolicyName)) {
			continue
		}

		policy := topology.ScalingPolicy{
			Name:      aws.ToString(p.PolicyName),
			Group:     group,
			Type:      aws.ToString(p.PolicyType),
			Enabled:   p.Enabled == nil || *p.Enabled,
			Ownership: topology.Owned,
		}
		if tracking := p.TargetTrackingConfiguration; tracking != nil {
			policy.Target = aws.ToFloat64(tracking.TargetValue)
			policy.ScaleIn = !aws.ToBool(tracking.DisableScaleIn)
			policy.Metric = trackedMetric(tracking)
		}
		o.addResource(policy.Ref().Name, policy)
	}
}

// trackedMetric returns the name of the predefined metric that a policy tracks. For a custom metric it returns "customized",
// which never matches a manifest.
func trackedMetric(t *asgtypes.TargetTrackingConfiguration) string {
	if t.PredefinedMetricSpecification == nil {
		return "customized"
	}
	return string(t.PredefinedMetricSpecification.PredefinedMetricType)
}
