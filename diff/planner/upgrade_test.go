package planner_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

var evening = time.Date(2026, 11, 21, 22, 0, 0, 0, time.UTC)

func TestDeferredGroupKeepsItsInstances(t *testing.T) {
	old, newer := difftest.Template("t3.medium"), difftest.Template("m5.large")
	have, want := difftest.Group(topology.Worker, old), difftest.With(difftest.Group(topology.Worker, newer), func(g *topology.AutoScalingGroup) { g.Max = 9 })
	instances := []topology.Instance{
		{ID: "i-1", Group: have.Ref(), Template: old.Digest(), State: "running", Launched: evening.Add(-time.Hour)},
		{ID: "i-2", Group: have.Ref(), Template: old.Digest(), State: "running", Launched: evening.Add(-48 * time.Hour)},
	}
	deferred := map[topology.Ref]string{have.Ref(): "its instances stay until the last upgrade step"}
	policy := diff.Policy{Now: evening, Deferred: deferred}
	plan := planner.Between(policy, difftest.NewTopology(t, newer, want), difftest.NewTopology(t, old, have), instances)
	expected := map[string][]string{
		have.Ref().String(): {"in-place", "max"},
	}
	if diff := cmp.Diff(expected, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]diff.Note{{Ref: have.Ref(), Text: "its instances stay until the last upgrade step"}}, plan.Notes); diff != "" {
		t.Error(diff)
	}

	policy.Rolling = map[topology.Ref]topology.RollingUpdate{have.Ref(): {MaxAge: 24 * time.Hour}}
	plan = planner.Between(policy, difftest.NewTopology(t, newer, want), difftest.NewTopology(t, old, have), instances)
	expected[have.Ref().String()] = []string{"roll", "max", "instances"}
	if diff := cmp.Diff(expected, changesByRef(plan)); diff != "" {
		t.Errorf("want an instance past its maximum age to be rolled (-want +got):\n%s", diff)
	}
	if rolled := plan.Changes[len(plan.Changes)-1]; len(rolled.Old) != 1 || rolled.Old[0].ID != "i-2" || rolled.Want.(topology.AutoScalingGroup).Template != old.Digest() {
		t.Errorf("change = %+v, want only i-2 replaced, from the old template", rolled)
	}
}

func TestDeferredGroupAndItsDependentsAreNotCreated(t *testing.T) {
	lt := difftest.Template("t3.medium")
	g := difftest.Group(topology.Worker, lt)
	hook := topology.LifecycleHook{Name: "hook", Group: g.Ref(), Ownership: topology.Owned}
	policy := diff.Policy{Deferred: map[topology.Ref]string{g.Ref(): "it is made when the control plane is there"}}
	plan := planner.Between(policy, difftest.NewTopology(t, lt, g, hook), difftest.NewTopology(t), nil)
	if diff := cmp.Diff(map[string][]string{lt.Ref().String(): {"create"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	if len(plan.Notes) != 1 {
		t.Errorf("notes = %v, want one", plan.Notes)
	}
	plan = planner.Between(policy, difftest.NewTopology(t, lt, g, hook), difftest.NewTopology(t, lt, g), nil)
	if diff := cmp.Diff(map[string][]string{hook.Ref().String(): {"create"}}, changesByRef(plan)); diff != "" {
		t.Errorf("want the hook to be created once the deferred group exists (-want +got):\n%s", diff)
	}
}

// groupAtVersion returns a group whose new instances run the given Kubernetes version.
func groupAtVersion(role topology.Role, version string) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{
		Name: "m", Role: role, Template: "of " + version, Min: 1, Max: 1, Ownership: topology.Owned, KubernetesVersion: version,
		BootFiles: []topology.BootFile{{Path: "igconfig/m/nodeupconfig.yaml", Content: "KubernetesVersion: " + version + "\n"}},
	}
}

func TestKubernetesUpgradesOneMinorVersionAtATime(t *testing.T) {
	for _, c := range []struct {
		role       topology.Role
		from, to   string
		wantEffect diff.Effect
		wantReason string
	}{
		{topology.ControlPlane, "1.33.1", "1.34.2", diff.Roll, ""},
		{topology.ControlPlane, "1.34.2", "1.34.5", diff.Roll, ""},
		{topology.ControlPlane, "1.34.5", "1.34.2", diff.Roll, ""},
		{topology.ControlPlane, "1.32.0", "1.34.2", diff.Forbid, "1.32.0 to 1.34.2 spans 2; upgrade to a patch release of 1.33 first"},
		{topology.ControlPlane, "1.34.2", "1.33.9", diff.Forbid, "cannot be downgraded from 1.34.2 to 1.33.9"},
		{topology.APIServer, "1.32.0", "1.34.2", diff.Forbid, "upgrade to a patch release of 1.33 first"},
		{topology.Worker, "1.32.0", "1.34.2", diff.Roll, ""},
	} {
		got := planner.Between(diff.Policy{}, difftest.NewTopology(t, groupAtVersion(c.role, c.to)), difftest.NewTopology(t, groupAtVersion(c.role, c.from)), nil).Changes
		if len(got) != 1 || got[0].Effect != c.wantEffect || !strings.Contains(got[0].Reason.String(), c.wantReason) || (c.wantReason == "") != (!got[0].Reason.IsSet()) {
			t.Errorf("%s from %s to %s: changes = %+v, want one with the effect and reason in the test case", c.role, c.from, c.to, got)
		}
	}
}

func TestOutdatedInstancesCannotSkipMinorVersion(t *testing.T) {
	for _, c := range []struct {
		name                  string
		role                  topology.Role
		instance, group, want string
		wantReason            string
	}{
		{"the group went ahead alone", topology.ControlPlane, "1.32.0", "1.33.1", "1.34.2", "instance i-1 still runs 1.32.0: Kubernetes upgrades one minor version at a time, and 1.32.0 to 1.34.2 spans 2; upgrade to a patch release of 1.33 first"},
		{"the group is there already", topology.APIServer, "1.32.0", "1.34.2", "1.34.2", "instance i-1 still runs 1.32.0"},
		{"the instances are younger", topology.ControlPlane, "1.35.0", "1.34.2", "1.34.2", "cannot be downgraded from 1.35.0 to 1.34.2"},
		{"one step", topology.ControlPlane, "1.33.0", "1.33.0", "1.34.2", ""},
		{"a step that began", topology.ControlPlane, "1.33.0", "1.34.2", "1.34.2", ""},
		{"workers follow", topology.Worker, "1.32.0", "1.33.0", "1.34.2", ""},
		{"nobody can tell", topology.ControlPlane, "", "1.33.1", "1.34.2", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			want, have := groupAtVersion(c.role, c.want), groupAtVersion(c.role, c.group)
			instance := topology.Instance{ID: "i-1", Group: want.Ref(), State: "running", Template: "older", KubernetesVersion: c.instance}
			changes := planner.Between(diff.Policy{}, difftest.NewTopology(t, want), difftest.NewTopology(t, have), []topology.Instance{instance}).Changes
			if len(changes) != 1 {
				t.Fatalf("got %d changes, want 1", len(changes))
			}
			if refused := changes[0].Effect == diff.Forbid; refused != (c.wantReason != "") || refused && !strings.Contains(changes[0].Reason.String(), c.wantReason) {
				t.Errorf("unexpected effect %s with reason: %s", changes[0].Effect, changes[0].Reason)
			}
		})
	}
}
