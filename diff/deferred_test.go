package diff

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestDeferredGroupKeepsItsInstances(t *testing.T) {
	old, newer := template("t3.medium"), template("m5.large")
	have, want := group(topology.Worker, old), with(group(topology.Worker, newer), func(g *topology.AutoScalingGroup) { g.Max = 9 })
	instances := []topology.Instance{
		{ID: "i-1", Group: have.Ref(), Template: old.Digest(), State: "running", Launched: evening.Add(-time.Hour)},
		{ID: "i-2", Group: have.Ref(), Template: old.Digest(), State: "running", Launched: evening.Add(-48 * time.Hour)},
	}
	deferred := map[topology.Ref]string{have.Ref(): "its instances stay until the last upgrade step"}
	policy := Policy{Now: evening, Deferred: deferred}
	plan := policy.Between(newTopology(t, newer, want), newTopology(t, old, have), instances)
	expected := map[string][]string{
		have.Ref().String(): {"in-place", "max"},
	}
	if diff := cmp.Diff(expected, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]Note{{have.Ref(), "its instances stay until the last upgrade step"}}, plan.Notes); diff != "" {
		t.Error(diff)
	}

	policy.Rolling = map[topology.Ref]topology.RollingUpdate{have.Ref(): {MaxAge: 24 * time.Hour}}
	plan = policy.Between(newTopology(t, newer, want), newTopology(t, old, have), instances)
	expected[have.Ref().String()] = []string{"roll", "max", "instances"}
	if diff := cmp.Diff(expected, changesByRef(plan)); diff != "" {
		t.Errorf("want an instance past its maximum age to be rolled (-want +got):\n%s", diff)
	}
	if rolled := plan.Changes[len(plan.Changes)-1]; len(rolled.Old) != 1 || rolled.Old[0].ID != "i-2" || rolled.Want.(topology.AutoScalingGroup).Template != old.Digest() {
		t.Errorf("change = %+v, want only i-2 replaced, from the old template", rolled)
	}
}

func TestDeferredGroupAndItsDependentsAreNotCreated(t *testing.T) {
	lt := template("t3.medium")
	g := group(topology.Worker, lt)
	hook := topology.LifecycleHook{Name: "hook", Group: g.Ref(), Ownership: topology.Owned}
	policy := Policy{Deferred: map[topology.Ref]string{g.Ref(): "it is made when the control plane is there"}}
	plan := policy.Between(newTopology(t, lt, g, hook), newTopology(t), nil)
	if diff := cmp.Diff(map[string][]string{lt.Ref().String(): {"create"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	if len(plan.Notes) != 1 {
		t.Errorf("notes = %v, want one", plan.Notes)
	}
	plan = policy.Between(newTopology(t, lt, g, hook), newTopology(t, lt, g), nil)
	if diff := cmp.Diff(map[string][]string{hook.Ref().String(): {"create"}}, changesByRef(plan)); diff != "" {
		t.Errorf("want the hook to be created once the deferred group exists (-want +got):\n%s", diff)
	}
}
