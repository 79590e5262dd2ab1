package web

import (
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// newGroup returns an Auto Scaling group of 2 to 4 instances.
func newGroup(name string, role topology.Role, zones ...string) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{Name: name, Role: role, Zones: zones, Min: 2, Max: 4}
}

// healthyNode returns a healthy control-plane node in the zone with that letter. It is the leader of the etcd cluster leaderOf.
func healthyNode(letter string, leaderOf string) health.Node {
	member := func(etcd string) health.Member {
		return health.Member{Etcd: etcd, Name: letter, Attached: true, Health: topology.MemberHealthy, IsLeader: etcd == leaderOf}
	}
	return health.Node{
		Group: topology.Ref{Kind: topology.KindAutoScalingGroup, Name: letter}, Zone: "us-east-1" + letter, Instance: "i-0" + letter, Launched: noon,
		Balancers: []health.Balancer{{Healthy: true}}, Members: []health.Member{member("events"), member("main")},
	}
}

// rollingResult returns a reconcile result in which the node in zone b is being replaced. Zone c is next, then the workers.
func rollingResult() reconcile.Result {
	workers := newGroup("nodes."+ha, topology.Worker, "us-east-1a", "us-east-1b")
	wanted, err := topology.New(workers)
	if err != nil {
		panic(err)
	}
	b := healthyNode("b", "")
	b.Leaving, b.Balancers[0], b.NotReady = noon, health.Balancer{State: health.Draining}, []condition.Condition{condition.Of(condition.InstanceGoes, "instance", "i-0b")}
	b.Members[0].Health, b.Members[0].Reason, b.Members[0].Attached, b.Members[1].RaftLag = topology.MemberUnhealthy, "it does not answer", false, 14
	stage := func(g topology.Ref, role topology.Role, zone, order string) render.Stage {
		s := render.Stage{Group: g, Role: role, Zones: []string{zone}, Instances: []render.OutgoingInstance{{ID: "i", Zone: zone}}, Order: order, Seconds: 290, SecondsPerInstance: 290}
		if role == topology.ControlPlane {
			s.Margins = []render.Margin{{Etcd: "main", Voters: 3, Majority: 2, Before: 3, During: 2, After: 3}}
		}
		return s
	}
	c := healthyNode("c", "events")
	drains := condition.Of(condition.DrainEnding, "node", "ip-172-20-64-5").Prefix("control plane 1/3: ").WithSince(time.Now().Add(-90 * time.Second))
	return reconcile.Result{
		Planned: planning.Planned{
			Cluster: desired.Cluster{Name: ha, Region: "us-east-1", KubernetesVersion: "v1.36.3", Topology: wanted},
			Plan:    diff.Plan{Changes: []diff.Change{{Ref: b.Group, Effect: diff.Roll}, {Ref: c.Group, Effect: diff.Roll}, {Ref: workers.Ref(), Effect: diff.Roll}}},
			State:   actual.State{Instances: []topology.Instance{{ID: "i-1", Group: workers.Ref(), State: "running", Lifecycle: "InService", Healthy: true}, {ID: "i-2", Group: workers.Ref(), State: "pending"}}},
			Rollout: render.Rollout{Stages: []render.Stage{
				stage(b.Group, topology.ControlPlane, b.Zone, "it leads no etcd cluster"), stage(c.Group, topology.ControlPlane, c.Zone, "it leads etcd events, so it comes last"),
				stage(workers.Ref(), topology.Worker, "us-east-1a", "workers come after the control plane"),
			}},
		},
		Report: apply.Report{
			Outcomes: []apply.Outcome{{Ref: b.Group, State: apply.Waiting, Reason: drains, Zone: b.Zone}, {Ref: c.Group, State: apply.Waiting, BlockedBy: b.Group}},
			ControlPlane: &health.ControlPlane{Nodes: []health.Node{healthyNode("a", "main"), b, c}, Etcd: []etcdstatus.Report{
				etcdWith("events", 3, 2),
				etcdWith("main", 3, 3),
			}},
		},
	}
}
