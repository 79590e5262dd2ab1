package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/topology"
)

// Scaling policies are bound to their own references' names, like lifecycle hooks. The
// alarms that AWS makes for a policy are AWS's, and go with it.
func (e env) scalingPolicies() row {
	api := e.clients.AutoScaling
	return handled(putting(func(ctx context.Context, t task[topology.ScalingPolicy]) error {
		_, err := api.PutScalingPolicy(ctx, &autoscaling.PutScalingPolicyInput{
			AutoScalingGroupName: t.idOf(t.want.Group), PolicyName: &t.want.Name, PolicyType: &t.want.Type, Enabled: &t.want.Enabled,
			TargetTrackingConfiguration: &asgtypes.TargetTrackingConfiguration{
				PredefinedMetricSpecification: &asgtypes.PredefinedMetricSpecification{PredefinedMetricType: asgtypes.MetricType(t.want.Metric)},
				TargetValue:                   &t.want.Target, DisableScaleIn: aws.Bool(!t.want.ScaleIn),
			},
		})
		return err
	}, calling(api.DeletePolicy, func(t task[topology.ScalingPolicy], in *autoscaling.DeletePolicyInput) { // the group keeps the capacity that it has
		in.AutoScalingGroupName = &t.have.Group.Name
		in.PolicyName = &t.have.Name
	})))
}
