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

// scaledGroups are the names of the groups that have, or may have, policies and
// scheduled actions of ours: AWS has no call for several groups at once, and most
// groups have none.
func (o *observation) scaledGroups() []*string { return o.groupsWith(topology.TagScaling) }

func observeScalingPolicies(ctx context.Context, o *observation) error {
	answers, err := awsapi.Each(ctx, o.scaledGroups(), awsapi.IfThere(func(ctx context.Context, group *string) ([]asgtypes.ScalingPolicy, error) {
		pages := autoscaling.NewDescribePoliciesPaginator(o.clients.AutoScaling, &autoscaling.DescribePoliciesInput{AutoScalingGroupName: group, MaxRecords: page100})
		return awsapi.All(ctx, pages, func(p *autoscaling.DescribePoliciesOutput) []asgtypes.ScalingPolicy { return p.ScalingPolicies })
	}))
	o.policies = slices.Concat(answers...)
	return err
}

// convertScalingPolicies takes the policies with our names. Those that users and other
// tools put on our groups are theirs.
func convertScalingPolicies(o *observation) {
	for _, p := range o.policies {
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(p.AutoScalingGroupName)}
		if _, ours := o.resources[group]; !ours || !topology.IsScalingName(aws.ToString(p.PolicyName)) {
			continue
		}
		policy := topology.ScalingPolicy{
			Name: aws.ToString(p.PolicyName), Group: group, Type: aws.ToString(p.PolicyType),
			Enabled: p.Enabled == nil || *p.Enabled, Ownership: topology.Owned,
		}
		if tracking := p.TargetTrackingConfiguration; tracking != nil {
			policy.Target = aws.ToFloat64(tracking.TargetValue)
			policy.ScaleIn = !aws.ToBool(tracking.DisableScaleIn)
			policy.Metric = trackedMetric(tracking)
		}
		o.add(policy.Ref().Name, policy)
	}
}

// trackedMetric names a custom metric by a word that no
// manifest has.
func trackedMetric(t *asgtypes.TargetTrackingConfiguration) string {
	if t.PredefinedMetricSpecification == nil {
		return "customized"
	}
	return string(t.PredefinedMetricSpecification.PredefinedMetricType)
}
