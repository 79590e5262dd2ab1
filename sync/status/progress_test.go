package status

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestProgressIsCountedFromTheObservation(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes.ha.example.com", Min: 3}

	for name, tc := range map[string]struct {
		change func(*Input)
		want   GroupProgress
	}{
		"an old node is ready, and a new one is up to date": {
			change: func(*Input) {},
			want:   GroupProgress{Name: "nodes", Wanted: 3, UpToDate: new(1), Ready: new(1)},
		},
		"a deleted group is still wanted": {
			change: func(in *Input) { in.State.Instances = nil },
			want:   GroupProgress{Name: "nodes", Wanted: 3, UpToDate: new(0), Ready: new(0)},
		},
		"without Kubernetes, readiness is unknown": {
			change: func(in *Input) { in.Nodes = actual.Nodes{} },
			want:   GroupProgress{Name: "nodes", Wanted: 3, UpToDate: new(1)},
		},
		"without a plan, no instance is called up to date": {
			change: func(in *Input) { in.Failure = condition.Of(condition.PlanFailed, "why", "kops has failed") },
			want:   GroupProgress{Name: "nodes", Wanted: 3, Ready: new(1)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var in Input
			in.Cluster.Topology, _ = topology.New(group)
			in.State.Topology = in.Cluster.Topology
			in.State.Instances = []topology.Instance{
				{ID: "old", Group: group.Ref(), State: "running"},
				{ID: "new", Group: group.Ref(), State: "running"},
				{ID: "gone", Group: group.Ref(), State: "shutting-down"},
			}
			in.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{"old": {Ready: true}}}
			in.Rollout.Stages = []render.Stage{{Group: group.Ref(), Instances: []render.OutgoingInstance{{ID: "old"}}}}
			tc.change(&in)

			if diff := cmp.Diff([]GroupProgress{tc.want}, Build(in).Groups); diff != "" {
				t.Errorf("groups (-want +got):\n%s", diff)
			}
		})
	}
}
