package status

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

func TestRequeueDelayFitsTheWait(t *testing.T) {
	const usual = 5 * time.Second
	for name, c := range map[string]struct {
		in             Input
		shortest, want time.Duration
	}{
		"the steps are done":          {Input{Plan: rollPlan}, usual, 5 * time.Second},
		"AWS lags behind a write":     {waitingFor(condition.NotShownYet), usual, 5 * time.Second},
		"an instance boots":           {waitingFor(condition.NodeNotJoined), usual, 10 * time.Second},
		"the gate is closed":          {waitingFor(condition.ChangeGated), usual, 10 * time.Second},
		"a node bakes":                {waitingFor(condition.CanaryBaking), usual, 30 * time.Second},
		"a person must act":           {waitingFor(condition.DrainOverdue), usual, time.Minute},
		"a person, and an instance":   {waitingFor(condition.InstanceReplaced, condition.DrainOverdue), usual, 10 * time.Second},
		"a short interval":            {waitingFor(condition.DrainOverdue), time.Second, 12 * time.Second},
		"a long interval":             {waitingFor(condition.DrainOverdue), 20 * time.Second, time.Minute},
		"an interval above the limit": {waitingFor(condition.DrainOverdue), time.Hour, time.Hour},
	} {
		if got := Build(c.in).RequeueDelay(c.shortest); got != c.want {
			t.Errorf("%s: RequeueDelay(%s) = %s, want %s", name, c.shortest, got, c.want)
		}
	}
}
