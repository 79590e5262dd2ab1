package discovery

import (
	"testing"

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
