package controlplane

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/awsapi"
)

func TestWithoutAccessToEtcdNothingIsRolledOrRepaired(t *testing.T) {
	for _, version := range []string{"1", "2"} {
		s := newScene(t, version)
		s.sites["b"].dead = true
		blind := func(r *Run) { r.Etcd = nil }
		for range 40 {
			s.reconcile(version, s.wire, blind)
		}
		s.wantEnded()
		s.wantInService(letters...)
		status := s.status(s.run(version, blind))
		stands := slices.ContainsFunc(status.Quorum(), func(v quorum.Verdict) bool { return v.Answer == quorum.Proceed })
		if stands || status.HasHealthyMember() || !status.Nodes[0].IsUnobservable() || status.Nodes[1].IsUnobservable() {
			t.Errorf("want quorum and zone a unknown, and zone b known to be down: %+v", status)
		}
	}
}

func TestAnObservationIsReusedOnlyWhileItIsRecentAndNothingWasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		beforeRun, beforeStep time.Duration
		partial, changed      bool
		reused                bool
	}{
		"the plan was just made":          {reused: true},
		"the plan is old":                 {beforeRun: awsapi.PermitTTL},
		"the plan did not ask Kubernetes": {partial: true},
		"earlier steps took long":         {beforeStep: awsapi.PermitTTL},
		"an earlier step acted":           {changed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t, "1")
			planner, r := s.next(), s.next()
			if c.partial {
				planner.Nodes = nil
			}
			r.Planned = new(s.status(planner))
			s.sites["b"].dead = true
			time.Sleep(c.beforeRun)
			if noticed := len(s.repairs(r)) > 0; noticed != (c.partial || c.beforeRun > 0) {
				t.Errorf("%s: the repair notices the dead node: %t", name, noticed)
			}
			time.Sleep(c.beforeStep)
			if c.changed {
				r.MarkChanged()
			}
			if reused := s.status(r).Ready(); reused != c.reused {
				t.Errorf("%s: reused is %t", name, reused)
			}
		})
	}
}

func TestOnlyHealthyControlPlaneNodesOfOtherZonesCountAsServingClients(t *testing.T) {
	for name, c := range map[string]struct {
		aws  func(*Facts)
		want int
	}{
		"both others serve":       {nil, 2},
		"one is draining":         {func(f *Facts) { f.Targets[api]["i-2b"] = TargetDraining }, 1},
		"a foreign target serves": {func(f *Facts) { f.Targets[api]["i-foreign"] = TargetHealthy }, 2},
		"one is in the same zone": {func(f *Facts) { f.Instances["i-2b"] = f.Instances["i-1a"] }, 1},
	} {
		s := newScene(t, "1")
		s.aws = c.aws
		if got := s.status(s.next()).Nodes[0].Balancers[0].HealthyInOtherZones; got != c.want {
			t.Errorf("%s: %d others, want %d", name, got, c.want)
		}
	}
}
