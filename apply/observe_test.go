package apply

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/awscall"
)

func TestWithoutAccessToEtcdNothingIsRolledOrRepaired(t *testing.T) {
	for _, version := range []string{"1", "2"} {
		s := newScenario(t, version)
		s.zones["b"].dead = true
		withoutEtcd := func(r *run) { r.cfg.Etcd = nil }
		for range 40 {
			s.reconcile(version, s.configureRun, withoutEtcd)
		}
		s.wantTerminated()
		s.wantInService(zoneLetters...)
		status := s.status(s.newRun(version, withoutEtcd))
		hasQuorum := slices.ContainsFunc(quorum.CheckAll(status), func(v quorum.Verdict) bool { return v.Answer == quorum.Proceed })
		if hasQuorum || status.HasHealthyMember() || !status.Nodes[0].IsUnobservable() || status.Nodes[1].IsUnobservable() {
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
		"the plan is old":                 {beforeRun: awscall.PermitTTL},
		"the plan did not ask Kubernetes": {partial: true},
		"earlier steps took long":         {beforeStep: awscall.PermitTTL},
		"an earlier step acted":           {changed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newScenario(t, "1")
			planner, r := s.nextRun(), s.nextRun()
			if c.partial {
				planner.cfg.Kubernetes = nil
			}
			r.recent = new(s.status(planner).ControlPlane)
			s.zones["b"].dead = true
			time.Sleep(c.beforeRun)
			if noticed := len(s.repairs(r)) > 0; noticed != (c.partial || c.beforeRun > 0) {
				t.Errorf("%s: repair detected the dead node = %t, want the opposite", name, noticed)
			}
			time.Sleep(c.beforeStep)
			if c.changed {
				r.plan.gate.MarkChanged()
			}
			if reused := s.status(r).Ready(); reused != c.reused {
				t.Errorf("%s: observation reused = %t, want the opposite", name, reused)
			}
		})
	}
}

func TestOnlyHealthyControlPlaneNodesOfOtherZonesCountAsServingClients(t *testing.T) {
	for name, c := range map[string]struct {
		aws  func(*actual.Resources)
		want int
	}{
		"both others serve":       {nil, 2},
		"one is draining":         {func(f *actual.Resources) { f.Targets[api]["i-2b"] = actual.TargetDraining }, 1},
		"a foreign target serves": {func(f *actual.Resources) { f.Targets[api]["i-foreign"] = actual.TargetHealthy }, 2},
		"one is in the same zone": {func(f *actual.Resources) { f.Instances["i-2b"] = f.Instances["i-1a"] }, 1},
	} {
		s := newScenario(t, "1")
		s.aws = c.aws
		if got := s.status(s.nextRun()).Nodes[0].Balancers[0].HealthyInOtherZones; got != c.want {
			t.Errorf("%s: HealthyInOtherZones = %d, want %d", name, got, c.want)
		}
	}
}
