package status

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
)

func TestProgressDeadline(t *testing.T) {
	stalled := func(in Input) Input {
		in.Report.StalledFor = 21 * time.Minute
		return in
	}
	baking := waitingFor(condition.CanaryBaking)
	baking.Report.Outcomes[0].Reason.Until = noon
	atLimit := waitingFor(condition.WriteNotEffective)
	atLimit.Report.AtLimit = true

	type want struct {
		Sync    Sync
		Code    condition.MessageID
		Requeue Requeue
	}
	exceeded := want{Blocked, condition.ProgressDeadlineExceeded, RequeueSoon}

	for name, tc := range map[string]struct {
		in   Input
		want want
	}{
		"a wait never ends":            {stalled(waitingFor(condition.CanaryFirst)), exceeded},
		"the steps are done each time": {stalled(Input{Plan: rollPlan}), exceeded},
		"a rollback never ends":        {stalled(haltedWith(condition.GroupStepsBack, "")), exceeded},
		"beside a stopped write":       {stalled(waitingFor(condition.CanaryFirst, condition.WriteNotEffective)), exceeded},
		"a bake time keeps restarting": {stalled(baking), exceeded},
		"Karpenter replaces no node":   {stalled(waitingFor(condition.KarpenterLags)), exceeded},
		"Karpenter is replacing nodes": {waitingFor(condition.KarpenterLags), want{Waiting, condition.KarpenterLags, RequeueSoon}},
		"a bake time":                  {baking, want{Waiting, condition.CanaryBaking, RequeueSoon}},
		"the cause is known":           {stalled(waitingFor(condition.DrainOverdue)), want{Blocked, condition.DrainOverdue, RequeueSoon}},
		"only a stopped write is left": {atLimit, want{Blocked, condition.WriteNotEffective, RequeueNever}},
	} {
		s := Build(tc.in)
		if d := cmp.Diff(tc.want, want{s.Sync, s.SyncReason().MessageID, s.Reconcile.Requeue}); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}
