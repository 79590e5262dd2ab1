package controlplane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
)

// throttled is an EC2 that takes half a minute for a status check, in which zone b fails.
type throttled struct{ *world }

func (w throttled) Impaired(context.Context, string) (bool, error) {
	time.Sleep(30 * time.Second)
	w.sites["b"].dead = true
	return true, nil
}

func TestTheGateKnowsOfAZoneThatFailedWhileAWitnessWasSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.sites["a"].dead = true
		s, err := w.run("1", func(r *Run) { r.Reader = throttled{w} }).ObserveNow(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if v := s.CheckRemoval(groupIn("a")); v.Answer == quorum.Proceed || s.isStale() {
			t.Errorf("the gate says %s; too old to act on: %t", v.Answer, s.isStale())
		}
	})
}

func TestAPausedCommitDoesNotRideOnTheRollOfTheOneBefore(t *testing.T) {
	w := newWorld(t)
	w.works["3"] = true
	for i := 0; i < 10 && w.sites["a"].pinned != "2"; i++ {
		w.reconcile("2")
	}
	for range 20 {
		w.reconcile("3", func(r *Run) { r.Paused = condition.Of(condition.Paused, "why", "not approved") })
	}
	if len(w.ended) > 1 || w.sites["a"].pinned != "2" || !w.ready() {
		t.Errorf("ended %v; zone a is pinned to %s; ready: %t", w.ended, w.sites["a"].pinned, w.ready())
	}
}
