package discovery

import (
	"context"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/actual"
)

func TestOnlyADeregisteredTargetIsDraining(t *testing.T) {
	for _, c := range []struct {
		health elbtypes.TargetHealth
		want   actual.TargetState
	}{
		{elbtypes.TargetHealth{State: "draining", Reason: "Target.DeregistrationInProgress"}, actual.TargetDraining},
		{elbtypes.TargetHealth{State: "unhealthy.draining", Reason: "Target.DeregistrationInProgress"}, actual.TargetDraining},
		{elbtypes.TargetHealth{State: "unhealthy.draining", Reason: "Target.FailedHealthChecks"}, actual.TargetUnhealthy},
		{elbtypes.TargetHealth{State: "healthy"}, actual.TargetHealthy},
	} {
		if got := convertTargetState(c.health); got != c.want {
			t.Errorf("%s because of %q is %s, want %s", c.health.State, c.health.Reason, got, c.want)
		}
	}
}

// portsOfOneInstance is a target group in which i-1 has a port for each state.
type portsOfOneInstance []elbtypes.TargetHealthStateEnum

func (states portsOfOneInstance) DescribeTargetHealth(context.Context, *elb.DescribeTargetHealthInput, ...func(*elb.Options)) (*elb.DescribeTargetHealthOutput, error) {
	out := &elb.DescribeTargetHealthOutput{}
	for i, state := range states {
		out.TargetHealthDescriptions = append(out.TargetHealthDescriptions, elbtypes.TargetHealthDescription{
			Target:       &elbtypes.TargetDescription{Id: aws.String("i-1"), Port: aws.Int32(int32(30000 + i))},
			TargetHealth: &elbtypes.TargetHealth{State: state},
		})
	}
	return out, nil
}

func TestTheOrderOfAnInstancesPortsDoesNotMatter(t *testing.T) {
	for want, ports := range map[actual.TargetState]portsOfOneInstance{
		actual.TargetHealthy:   {"healthy", "unhealthy", "draining"},
		actual.TargetUnhealthy: {"unhealthy", "initial", "draining"},
		"initial":              {"initial", "draining"},
		actual.TargetDraining:  {"draining", "draining"},
	} {
		for range 2 {
			if got, err := ReadTargetHealth(t.Context(), ports, "arn"); got["i-1"] != want || err != nil {
				t.Errorf("with the ports %v, the instance is %q (error: %v), want %s", ports, got["i-1"], err, want)
			}
			slices.Reverse(ports)
		}
	}
}
