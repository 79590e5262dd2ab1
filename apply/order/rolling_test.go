package order

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// rolloutOrder returns the names of the groups in the order in which they are rolled.
func rolloutOrder(steps []Step) []string {
	var names []string
	for _, s := range steps {
		if s.Change.Effect == diff.Roll {
			names = append(names, s.Change.Ref.Name)
		}
	}
	return names
}

func TestControlPlaneRolloutOrder(t *testing.T) {
	a, b, c := controlPlane("a"), controlPlane("b"), controlPlane("c")
	for name, tc := range map[string]struct {
		status     Status
		want       []*topology.AutoScalingGroup
		lastReason string // part of the last step's OrderReason
	}{
		"whoever knows nothing goes by zone":            {nil, []*topology.AutoScalingGroup{&a, &b, &c}, "comes after"},
		"equals go by zone":                             {Status{a.Ref(): {}, b.Ref(): {}, c.Ref(): {}}, []*topology.AutoScalingGroup{&a, &b, &c}, "comes after"},
		"a leader goes last":                            {Status{a.Ref(): {LedEtcdClusters: []string{"main"}}}, []*topology.AutoScalingGroup{&b, &c, &a}, "; it leads etcd main"},
		"leaders of both go last, by zone":              {Status{b.Ref(): {LedEtcdClusters: []string{"main"}}, a.Ref(): {LedEtcdClusters: []string{"events"}}}, []*topology.AutoScalingGroup{&c, &a, &b}, "; it leads etcd main"},
		"an unhealthy one goes first":                   {Status{c.Ref(): {Unhealthy: "no volume"}}, []*topology.AutoScalingGroup{&c, &a, &b}, "comes after"},
		"even if it leads":                              {Status{c.Ref(): {Unhealthy: "an alarm", LedEtcdClusters: []string{"main"}}}, []*topology.AutoScalingGroup{&c, &a, &b}, "comes after"},
		"what was begun goes on":                        {Status{b.Ref(): {Leaving: true, LedEtcdClusters: []string{"main"}}}, []*topology.AutoScalingGroup{&b, &a, &c}, "comes after"},
		"an unhealthy one before the one that is begun": {Status{b.Ref(): {Leaving: true}, c.Ref(): {Unhealthy: "gone"}}, []*topology.AutoScalingGroup{&c, &b, &a}, "comes after"},
	} {
		t.Run(name, func(t *testing.T) {
			steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.Roll, b), change(diff.Roll, c), change(diff.Roll, a)}}, tc.status)
			var want []string
			for _, g := range tc.want {
				want = append(want, g.Name)
			}
			if got := rolloutOrder(steps); !slices.Equal(got, want) {
				t.Errorf("rollout order = %v, want %v", got, want)
			}
			if lastReason := steps[2].OrderReason; !strings.Contains(lastReason, tc.lastReason) {
				t.Errorf("the last step has the unexpected reason %q", lastReason)
			}
			for i := 1; i < 3; i++ {
				if !slices.Equal(steps[i].After, []topology.Ref{steps[i-1].Change.Ref}) {
					t.Errorf("%s waits for %v, want only the previous step", steps[i].Change.Ref, steps[i].After)
				}
			}
		})
	}
}

func TestTheZoneThatHasBegunToChangeLabelsGoesFirst(t *testing.T) {
	relabel := func(zone string, effect diff.Effect, record topology.Relabel) diff.Change {
		relabeling := change(effect, controlPlane(zone))
		relabeling.Relabeled = []diff.RelabeledInstance{{
			Instance: topology.Instance{Relabel: record},
			Labels:   diff.KeyChange{Set: map[string]string{"team": "shop"}},
		}}
		return relabeling
	}
	begun := topology.Relabel{Pending: []string{"2"}}

	for name, tc := range map[string]struct {
		effect    diff.Effect
		record    topology.Relabel
		wantFirst string
	}{
		"zones that have not begun go by name": {
			effect:    diff.InPlace,
			wantFirst: "a",
		},
		"a zone that has begun goes first": {
			effect:    diff.InPlace,
			record:    begun,
			wantFirst: "b",
		},
		"it still does after another tool has changed its template": {
			effect:    diff.Roll,
			record:    begun,
			wantFirst: "b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			changes := []diff.Change{relabel("a", diff.InPlace, topology.Relabel{}), relabel("b", tc.effect, tc.record)}
			steps := Steps(diff.Plan{Changes: changes}, nil)

			first := controlPlane(tc.wantFirst).Ref()
			if steps[0].Change.Ref != first || !slices.Equal(steps[1].After, []topology.Ref{first}) {
				t.Errorf("%s goes first, and the other zone waits for %v; want %s", steps[0].Change.Ref, steps[1].After, first)
			}
		})
	}
}

func TestTheReasonOfAnUnhealthyControlPlaneNodeIsInThePlan(t *testing.T) {
	a, b := controlPlane("a"), controlPlane("b")
	steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.Roll, a), change(diff.Roll, b)}}, Status{b.Ref(): {Unhealthy: "its volume is gone"}})
	if !strings.Contains(steps[0].OrderReason, "it is unhealthy: its volume is gone") {
		t.Errorf("OrderReason = %q, want it to say why the node is unhealthy", steps[0].OrderReason)
	}
}

func TestGroupsAreRolledRoleByRole(t *testing.T) {
	group := func(name string, role topology.Role) topology.AutoScalingGroup {
		return topology.AutoScalingGroup{Name: name, Role: role}
	}
	bastions, api := group("bastions", topology.Bastion), group("api", topology.APIServer)
	one, two := group("nodes-1", topology.Worker), group("nodes-2", topology.Worker)
	all := []diff.Change{change(diff.Roll, bastions), change(diff.Roll, two), change(diff.Roll, api), change(diff.Roll, one), change(diff.Roll, controlPlane("a"))}
	steps := Steps(diff.Plan{Changes: all}, nil)
	if got, want := rolloutOrder(steps), []string{controlPlane("a").Name, "api", "nodes-1", "nodes-2", "bastions"}; !slices.Equal(got, want) {
		t.Fatalf("rollout order = %v, want %v", got, want)
	}
	for i, after := range [][]topology.Ref{nil, {controlPlane("a").Ref()}, {api.Ref()}, {one.Ref()}, {two.Ref()}} {
		if !slices.Equal(steps[i].After, after) {
			t.Errorf("%s comes after %v, want %v", steps[i].Change.Ref, steps[i].After, after)
		}
	}
	for i, why := range []string{"nothing has to change first", "API servers follow the control plane", "workers follow API servers", "one group at a time: it comes after autoscaling-group/nodes-1", "bastions follow workers"} {
		if steps[i].OrderReason != why {
			t.Errorf("%s: OrderReason = %q, want %q", steps[i].Change.Ref, steps[i].OrderReason, why)
		}
	}
}

func TestParallelGroupsAreLimitedAndRolloutInProgressGoesFirst(t *testing.T) {
	plan := diff.Plan{ParallelGroups: 2}
	for _, name := range []string{"a", "b", "c", "d"} {
		plan.Changes = append(plan.Changes, change(diff.Roll, topology.AutoScalingGroup{Name: name, Role: topology.Worker}))
	}
	var got []string
	for _, s := range Steps(plan, Status{plan.Changes[2].Ref: {RolloutInProgress: true}}) {
		got = append(got, s.Change.Ref.Name)
		for _, ref := range s.After {
			got[len(got)-1] += " after " + ref.Name
		}
	}
	if want := []string{"c", "a", "b after c", "d after a"}; !slices.Equal(got, want) {
		t.Errorf("steps = %q, want %q", got, want)
	}
}

func TestGroupsWithoutAPaceHaveOneTurn(t *testing.T) {
	for parallel, want := range map[int][]string{
		0: {"b", "d", "a after b after d", "c after a"},
		1: {"a", "b after a", "c after b", "d after c"},
		3: {"a", "b", "c", "d after a"},
	} {
		plan := diff.Plan{ParallelGroups: parallel, SlowStarts: map[topology.Ref]bool{}}
		for i, name := range []string{"a", "b", "c", "d"} {
			plan.Changes = append(plan.Changes, change(diff.Roll, topology.AutoScalingGroup{Name: name, Role: topology.Worker}))
			plan.SlowStarts[plan.Changes[i].Ref] = name == "b" || name == "d"
		}

		var got []string
		for _, s := range Steps(plan, nil) {
			got = append(got, s.Change.Ref.Name)
			for _, ref := range s.After {
				got[len(got)-1] += " after " + ref.Name
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with parallel-groups %d, the steps are %q, want %q", parallel, got, want)
		}
	}
}

func TestControlPlaneNodesInOneZoneAreRolledSequentially(t *testing.T) {
	a, other, b := controlPlane("a"), controlPlane("a"), controlPlane("b")
	other.Name = "master-a-2.ha"
	steps := Steps(diff.Plan{Changes: []diff.Change{change(diff.Roll, a), change(diff.Roll, other), change(diff.Roll, b)}}, Status{a.Ref(): {LedEtcdClusters: []string{"main"}}})
	if got := rolloutOrder(steps); !slices.Equal(got, []string{other.Name, b.Name, a.Name}) {
		t.Errorf("rollout order = %v, want the etcd leader last", got)
	}
	steps = Steps(diff.Plan{Changes: []diff.Change{change(diff.Roll, a), change(diff.Roll, other)}}, nil)
	if len(steps[1].After) != 1 || !strings.Contains(steps[1].OrderReason, "one control-plane instance at a time") {
		t.Errorf("second step = %+v, want it to wait for the first, one instance at a time", steps[1])
	}
}

// The order alone is sufficient, even without the quorum gate.
func TestNoTwoControlPlaneGroupsCanRollAtOnceWhateverIsObserved(t *testing.T) {
	leads := []string{"main"}
	states := []Node{{}, {Leaving: true}, {LedEtcdClusters: leads}, {Unhealthy: "down"}, {Unhealthy: "down", Leaving: true, LedEtcdClusters: leads}}
	a, b, c := controlPlane("a").Ref(), controlPlane("b").Ref(), controlPlane("c").Ref()
	for i := range 5 * 5 * 5 {
		status := Status{a: states[i%5], b: states[i/5%5], c: states[i/25]}
		steps := Steps(mixedPlan(), status)
		waits := func(x, y topology.Ref) bool { return waitsFor(steps, x.String(), y.String()) }
		for x := range status {
			if !waits(workers().Ref(), x) || !waits(x, template("master-a").Ref()) {
				t.Fatalf("%v: %s is not between the templates and the workers", status, x)
			}
			for y := range status {
				if x != y && waits(x, y) == waits(y, x) {
					t.Fatalf("%v: want exactly one of %s and %s to wait for the other", status, x, y)
				}
				if status[x].Unhealthy != "" && status[y].Unhealthy == "" && waits(x, y) {
					t.Fatalf("%v: unhealthy %s waits for healthy %s, which the quorum gate would block", status, x, y)
				}
			}
		}
	}
}
