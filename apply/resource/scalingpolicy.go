package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/topology"
)

// scalingPolicies returns the handler for target tracking policies. AWS creates and deletes a policy's alarms itself.
func (e env) scalingPolicies() kindHandler {
	api := e.clients.AutoScaling

	put := func(ctx context.Context, t task[topology.ScalingPolicy]) error {
		_, err := api.PutScalingPolicy(ctx, &autoscaling.PutScalingPolicyInput{
			AutoScalingGroupName: t.idOf(t.want.Group),
			PolicyName:           &t.want.Name,
			PolicyType:           &t.want.Type,
			Enabled:              &t.want.Enabled,
			TargetTrackingConfiguration: &asgtypes.TargetTrackingConfiguration{
				PredefinedMetricSpecification: &asgtypes.PredefinedMetricSpecification{
					PredefinedMetricType: asgtypes.MetricType(t.want.Metric),
				},
				TargetValue:    &t.want.Target,
				DisableScaleIn: aws.Bool(!t.want.ScaleIn),
			},
		})
		return err
	}

	// Deleting a policy leaves the group at its current capacity.
	remove := sdkCall(api.DeletePolicy, func(t task[topology.ScalingPolicy], in *autoscaling.DeletePolicyInput) {
		in.AutoScalingGroupName = &t.have.Group.Name
		in.PolicyName = &t.have.Name
	})

	return newKindHandler(groupSubresourceHandler(put, remove))
}
