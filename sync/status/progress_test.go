package status

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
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
		"an instance that has never joined is not up to date": {
			change: func(in *Input) { delete(in.Nodes.ByInstance, "new") },
			want:   GroupProgress{Name: "nodes", Wanted: 3, UpToDate: new(0), Ready: new(1)},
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
			in.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{"old": {Ready: true}, "new": {}}}
			in.Rollout.Stages = []render.Stage{{Group: group.Ref(), Instances: []render.OutgoingInstance{{ID: "old"}}}}
			tc.change(&in)

			if diff := cmp.Diff([]GroupProgress{tc.want}, Build(in).Groups); diff != "" {
				t.Errorf("groups (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAProbeCountsTheGroupsAgain(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes.ha.example.com", Min: 2}
	instance := func(id, version string) topology.Instance {
		return topology.Instance{ID: id, Group: group.Ref(), State: "running", TemplateVersion: version}
	}
	a, b := instance("a", "1"), instance("b", "1")
	allReady := map[string]kube.Node{"a": {Ready: true}, "b": {Ready: true}, "c": {Ready: true}}

	var in Input
	in.Cluster.Topology, _ = topology.New(group)
	in.State = actual.State{Topology: in.Cluster.Topology, Instances: []topology.Instance{a, b}}
	in.Nodes = actual.Nodes{HasAccess: true, ByInstance: allReady}
	in.Health = health.Report{State: health.Healthy, ObservedAt: noon, Census: health.Census{ListedAt: noon}}

	probe := func(listedAfter time.Duration, nodes map[string]kube.Node, instances ...topology.Instance) health.Census {
		state := actual.State{Topology: in.Cluster.Topology, Instances: instances}
		return health.TakeCensus(state, noon.Add(listedAfter), actual.Nodes{HasAccess: true, ByInstance: nodes}, nil)
	}
	for name, tc := range map[string]struct {
		census          health.Census
		upToDate, ready *int
		listedAt        time.Time
	}{
		"a node fails": {
			census:   probe(0, map[string]kube.Node{"a": {Ready: true}, "b": {}}, a, b),
			upToDate: new(2), ready: new(1), listedAt: noon,
		},
		"a new instance has the template of the others": {
			census:   probe(time.Second, allReady, a, b, instance("c", "1")),
			upToDate: new(3), ready: new(3), listedAt: noon.Add(time.Second),
		},
		"a new instance has a template that no plan has seen": {
			census: probe(time.Second, allReady, a, b, instance("c", "2")),
			ready:  new(3), listedAt: noon.Add(time.Second),
		},
		"the probe has older instances than the reconcile": {
			census:   probe(-time.Minute, allReady, a),
			upToDate: new(2), ready: new(2), listedAt: noon,
		},
		"the probe has observed nothing": {upToDate: new(2), listedAt: noon},
	} {
		t.Run(name, func(t *testing.T) {
			got := Build(in).WithHealth(health.Report{State: health.Degraded, ObservedAt: noon.Add(time.Minute), Census: tc.census})

			want := []GroupProgress{{Name: "nodes", Wanted: 2, UpToDate: tc.upToDate, Ready: tc.ready}}
			if diff := cmp.Diff(want, got.Groups); diff != "" {
				t.Errorf("groups (-want +got):\n%s", diff)
			}
			if !got.ListedAt.Equal(tc.listedAt) {
				t.Errorf("the instances were listed at %s, want %s", got.ListedAt, tc.listedAt)
			}
		})
	}
}

func TestATerminatedNodeIsNotUpToDate(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes.ha.example.com", Min: 1}
	var in Input
	in.Cluster.Topology, _ = topology.New(group)
	in.State.Topology = in.Cluster.Topology
	in.State.Instances = []topology.Instance{{ID: "old", Group: group.Ref(), State: "shutting-down", TemplateVersion: "1"}}

	if upToDate := Build(in).Workers[0].Nodes[0].UpToDate; upToDate == nil || *upToDate {
		t.Error("the plan no longer lists the node, and it is not shown as outdated")
	}
}
