package planner_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestSizesOfScheduledActions(t *testing.T) {
	type sizes struct{ min, max int }
	type actions = []topology.ScheduledAction
	var (
		morning = topology.ScheduledAction{Name: "morning", Min: new(4), Max: new(4)}
		night   = topology.ScheduledAction{Name: "night", Min: new(0), Max: new(0)}
		floor   = topology.ScheduledAction{Name: "floor", Min: new(4)}
		ceiling = topology.ScheduledAction{Name: "ceiling", Max: new(1)}
		warmUp  = topology.ScheduledAction{Name: "warm-up"} // sets only the desired capacity
		saleEnd = topology.ScheduledAction{Name: "sale-end", Min: new(2), Max: new(2), RunsOnce: true}
	)
	tests := []struct {
		name     string
		actions  actions
		manifest sizes
		aws      sizes
		// stops scales the control plane to zero in the manifests, and starts has it at zero in AWS.
		stops, starts bool
		want          sizes
		wantDrained   int
		wantNote      string
	}{
		{
			name:     "an action has run",
			actions:  actions{morning, night},
			manifest: sizes{2, 2},
			aws:      sizes{4, 4},
			want:     sizes{4, 4},
			wantNote: "scheduled actions: morning, night; minSize 2 has no effect while an action sets that size (now 4); " +
				"maxSize 2 has no effect while an action sets that size (now 4)",
		},
		{
			name:     "an action has scaled the group to zero",
			actions:  actions{morning, night},
			manifest: sizes{2, 2},
			want:     sizes{0, 0},
			wantNote: "(now 0)",
		},
		{
			name:     "an action was edited after it had run",
			actions:  actions{morning},
			manifest: sizes{2, 2},
			aws:      sizes{6, 6},
			want:     sizes{6, 6},
			wantNote: "(now 6)",
		},
		{
			name:     "a one-off action is gone, and the one that undoes it is still to run",
			actions:  actions{saleEnd},
			manifest: sizes{2, 2},
			aws:      sizes{6, 6},
			want:     sizes{6, 6},
			wantNote: "sale-end (until it has run)",
		},
		{
			name:        "the last action is gone",
			manifest:    sizes{2, 2},
			aws:         sizes{4, 4},
			want:        sizes{2, 2},
			wantDrained: 2,
		},
		{
			name:     "an edit of a size that an action sets",
			actions:  actions{morning},
			manifest: sizes{2, 9},
			aws:      sizes{2, 2},
			want:     sizes{2, 2},
			wantNote: "maxSize 9 has no effect",
		},
		{
			name:     "an edit of a size that no action sets",
			actions:  actions{floor},
			manifest: sizes{2, 9},
			aws:      sizes{4, 6},
			want:     sizes{4, 9},
			wantNote: "maxSize 9 applies",
		},
		{
			name:     "a maxSize below the scheduled minimum",
			actions:  actions{floor},
			manifest: sizes{2, 3},
			aws:      sizes{4, 6},
			want:     sizes{4, 4},
			wantNote: "maxSize 3 gives way to the scheduled size 4",
		},
		{
			name:     "a minSize above the scheduled maximum",
			actions:  actions{ceiling},
			manifest: sizes{2, 3},
			aws:      sizes{1, 1},
			want:     sizes{1, 1},
			wantNote: "minSize 2 gives way to the scheduled size 1",
		},
		{
			name:     "an action that sets only the desired capacity",
			actions:  actions{warmUp},
			manifest: sizes{2, 8},
			aws:      sizes{1, 9},
			want:     sizes{2, 8},
			wantNote: "warm-up; minSize 2 applies; maxSize 8 applies",
		},
		{
			name:     "the cluster stops",
			actions:  actions{morning},
			aws:      sizes{4, 4},
			stops:    true,
			want:     sizes{0, 0},
			wantNote: "override them while the cluster is stopped",
		},
		{
			name:     "the cluster starts",
			actions:  actions{morning, night},
			manifest: sizes{2, 2},
			starts:   true,
			want:     sizes{2, 2},
			wantNote: "and when it starts",
		},
		{
			name:     "a stop is reverted after the workers are gone",
			actions:  actions{morning},
			manifest: sizes{2, 2},
			want:     sizes{2, 2},
			wantNote: "minSize 2 applies; maxSize 2 applies",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			lt := difftest.Template("t3.medium")
			cluster := func(workers sizes, isAtZero bool) topology.Topology {
				controlPlane := difftest.Group(topology.ControlPlane, lt)
				if isAtZero {
					controlPlane.Min, controlPlane.Max = 0, 0
				}
				return difftest.NewTopology(t, lt, controlPlane, scheduledGroup(lt, workers.min, workers.max))
			}
			have := scheduledGroup(lt, tt.aws.min, tt.aws.max)
			policy := diff.Policy{
				Stopped:          tt.stops,
				ScheduledActions: map[topology.Ref]actions{have.Ref(): tt.actions},
			}

			plan := planner.Between(policy, cluster(tt.manifest, tt.stops), cluster(tt.aws, tt.starts), runningInstances(have))

			got := tt.aws
			change := plan.Change(have.Ref())
			if planned, changes := change.Want.(topology.AutoScalingGroup); changes {
				got = sizes{planned.Min, planned.Max}
			}
			if got != tt.want {
				t.Errorf("sizes after the plan = %v, want %v", got, tt.want)
			}
			if tt.want == tt.aws && change.Effect != diff.None {
				t.Errorf("change = %+v, want none", change.Fields)
			}
			if drained := len(change.Surplus()); drained != tt.wantDrained {
				t.Errorf("%d instances are drained, want %d", drained, tt.wantDrained)
			}
			hasNote := slices.ContainsFunc(plan.Notes, func(n diff.Note) bool { return n.Ref == have.Ref() && strings.Contains(n.Text, tt.wantNote) })
			if hasNote != (tt.wantNote != "") {
				t.Errorf("notes = %q, want %q", plan.Notes, tt.wantNote)
			}
		})
	}
}

func TestRolloutKeepsScheduledSizes(t *testing.T) {
	before, after := difftest.Template("t3.medium"), difftest.Template("t3.large")
	have := scheduledGroup(before, 4, 4)
	policy := diff.Policy{ScheduledActions: map[topology.Ref][]topology.ScheduledAction{
		have.Ref(): {{Name: "morning", Min: new(4), Max: new(4)}},
	}}

	plan := planner.Between(policy, difftest.NewTopology(t, after, scheduledGroup(after, 2, 2)), difftest.NewTopology(t, before, have), runningInstances(have))

	change := plan.Change(have.Ref())
	if change.Has("min") || change.Has("max") {
		t.Errorf("the rollout resizes the group: %+v", change.Fields)
	}
	if len(change.Old) != 4 || len(change.Surplus()) > 0 {
		t.Errorf("old instances = %+v, want all four replaced", change.Old)
	}
}

func TestScheduledActionOfControlPlaneIsDrift(t *testing.T) {
	lt := difftest.Template("t3.medium")
	want := difftest.Group(topology.ControlPlane, lt)
	have := difftest.With(want, func(g *topology.AutoScalingGroup) { g.Min, g.Max = 0, 2 })
	policy := diff.Policy{ScheduledActions: map[topology.Ref][]topology.ScheduledAction{
		want.Ref(): {{Name: "night", Min: new(0), Max: new(2)}},
	}}

	plan := planner.Between(policy, difftest.NewTopology(t, lt, want), difftest.NewTopology(t, lt, have), nil)

	if change := plan.Change(want.Ref()); !change.Has("min") || !change.Has("max") {
		t.Errorf("change = %+v, want both sizes corrected", change.Fields)
	}
	if warnings := strings.Join(plan.Warnings, "\n"); !strings.Contains(warnings, "night; AWS runs them without regard to etcd's quorum") {
		t.Errorf("warnings = %q, want one about the action", warnings)
	}
}

func scheduledGroup(lt topology.LaunchTemplate, minSize, maxSize int) topology.AutoScalingGroup {
	g := difftest.Group(topology.Worker, lt)
	g.Name = "nodes." + difftest.Cluster
	g.Min = minSize
	g.Max = maxSize
	return g
}

// runningInstances returns as many instances as the group's minimum size.
func runningInstances(g topology.AutoScalingGroup) []topology.Instance {
	var instances []topology.Instance
	for i := range g.Min {
		instances = append(instances, topology.Instance{
			ID:        fmt.Sprint("i-", i),
			Group:     g.Ref(),
			Zone:      g.Zones[0],
			Template:  g.Template,
			State:     "running",
			Lifecycle: "InService",
		})
	}
	return instances
}
