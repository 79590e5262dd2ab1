package controlplane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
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
		s, err := w.run("1", func(r *Run) { r.Reader = throttled{w} }).Check(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if v := s.MayGo(groupIn("a")); v.Answer == quorum.Proceed || s.old() {
			t.Errorf("the gate says %s; too old to act on: %t", v.Answer, s.old())
		}
	})
}
