package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkTargetGroups checks that the target groups of externalLoadBalancers exist. Otherwise the plan would fail at the group's turn,
// after the control plane has been replaced.
func checkTargetGroups(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	for _, group := range changesOf[topology.AutoScalingGroup](in) {
		for _, target := range group.want.TargetGroups {
			if target.Kind == topology.KindGiven && group.touches("targetGroups") {
				users[target.Name] = group.Ref
			}
		}
	}

	arns := slices.Sorted(maps.Keys(users))
	return checkConcurrently(ctx, arns, findings, func(ctx context.Context, arn string, findings *Findings) error {
		_, err := clients.ELB.DescribeTargetGroups(ctx, &elb.DescribeTargetGroupsInput{TargetGroupArns: []string{arn}})
		if awscall.IsNotFound(err) {
			findings.addProblem(users[arn], condition.Of(condition.ReferenceNotFound,
				"kind", "target group",
				"id", arn,
				"where", in.Region,
				"field", "spec.externalLoadBalancers",
			))
			return nil
		}
		if err != nil {
			return fmt.Errorf("describe target group %s: %w", arn, err)
		}
		return nil
	})
}
