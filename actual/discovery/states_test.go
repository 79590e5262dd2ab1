package discovery

import (
	"slices"
	"strings"
	"testing"

	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/topology"
)

// A value that a later SDK adds fails these tests, until it is given a meaning here.

func TestEveryLifecycleStateHasAMeaning(t *testing.T) {
	meanings := map[string]string{
		"in service": "InService",
		"unavailable": `Pending Pending:Wait Pending:Proceed Quarantined EnteringStandby Standby
			ReplacingRootVolume ReplacingRootVolume:Wait ReplacingRootVolume:Proceed RootVolumeReplaced`,
		"warm": "Warmed:Pending Warmed:Pending:Wait Warmed:Pending:Proceed Warmed:Pending:Retained Warmed:Stopped Warmed:Running Warmed:Hibernated",
		"gone": `Terminating Terminating:Wait Terminating:Proceed Terminating:Retained Terminated Detaching Detached
			Warmed:Terminating Warmed:Terminating:Wait Warmed:Terminating:Proceed Warmed:Terminating:Retained Warmed:Terminated`,
	}
	for _, state := range asgtypes.LifecycleStateInService.Values() {
		m := topology.Instance{State: "running", Healthy: true, Lifecycle: string(state)}
		got := "unavailable"
		switch {
		case m.IsGone():
			got = "gone"
		case m.IsInWarmPool():
			got = "warm"
		case m.InService():
			got = "in service"
		}
		if !slices.Contains(strings.Fields(meanings[got]), string(state)) {
			t.Errorf("%s counts as %s, where the test does not list it", state, got)
		}
	}
}

func TestEveryActivityStatusHasAMeaning(t *testing.T) {
	failed := map[bool]string{
		true: "Failed Cancelled",
		false: `Successful InProgress PreInService MidLifecycleAction PendingSpotBidPlacement WaitingForSpotInstanceRequestId
			WaitingForSpotInstanceId WaitingForInstanceId WaitingForInstanceWarmup WaitingForConnectionDraining WaitingForELBConnectionDraining
			WaitingForInPlaceUpdateToStart WaitingForInPlaceUpdateToFinalize InPlaceUpdateInProgress`,
	}
	for _, status := range asgtypes.ScalingActivityStatusCodeFailed.Values() {
		if !slices.Contains(strings.Fields(failed[hasFailed(status)]), string(status)) {
			t.Errorf("hasFailed(%s) = %t, where the test does not list it", status, hasFailed(status))
		}
	}
}
