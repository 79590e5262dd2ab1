package apply

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/condition"
)

// slowEC2 takes half a minute for a status check. Zone b fails during that time.
type slowEC2 struct{ *world }

func (w slowEC2) StatusChecks(_ context.Context, ids ...string) map[string]actual.StatusCheck {
	time.Sleep(30 * time.Second)
	w.zones["b"].dead = true
	return map[string]actual.StatusCheck{ids[0]: {Impaired: true}}
}

func TestGateSeesAZoneThatFailsDuringASlowHealthCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.zones["a"].dead = true
		s, err := w.newRun("1", func(r *run) { r.reader = slowEC2{w} }).start().gate.Current(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if v := quorum.CheckRemoval(s, groupIn("a")); v.Answer == quorum.Proceed || s.IsStale() {
			t.Errorf("CheckRemoval() = %s, stale = %t; want a fresh status that blocks the removal", v.Answer, s.IsStale())
		}
	})
}

func TestPausedCommitIsNotAppliedByTheRolloutInProgress(t *testing.T) {
	w := newWorld(t)
	w.goodVersions["3"] = true
	for i := 0; i < 10 && w.zones["a"].pinned != "2"; i++ {
		w.reconcile("2")
	}
	for range 20 {
		w.reconcile("3", func(r *run) { r.Paused = condition.Of(condition.Paused, "why", "not approved") })
	}
	if len(w.terminated) > 1 || w.zones["a"].pinned != "2" || !w.ready() {
		t.Errorf("terminated %v, zone a pinned to %s, ready = %t; want at most one termination, version 2, and ready", w.terminated, w.zones["a"].pinned, w.ready())
	}
}
