package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/topology"
)

// Layout is the instances of a cluster as the latest reconcile saw them.
type Layout struct {
	// ControlPlane is empty unless that reconcile observed it.
	ControlPlane []Node  `json:"controlPlane,omitempty"`
	Workers      []Group `json:"workers,omitempty"`
	// Stages are the groups whose instances are to be replaced, in that order. StagesTake is their estimated time.
	Stages     []render.Stage `json:"stages,omitempty"`
	StagesTake time.Duration  `json:"-"`
	// ZoneLoss is what the loss of each zone would cost a healthy cluster. Show it only while [health.Report.IsSteady].
	ZoneLoss []zoneloss.Impact `json:"zoneLoss,omitempty"`
}

// A Node is a control-plane node.
type Node struct {
	Group    string    `json:"group"`
	Zone     string    `json:"zone"`
	Instance string    `json:"instance,omitempty"`
	Launched time.Time `json:"launched,omitzero"`
	// State is ready, recovering, or leaving for one that is being replaced.
	State string `json:"state"`
	// Turn is its place among the groups that are to be replaced, from 1; 0 for one that stays.
	Turn int `json:"turn,omitempty"`
	// Balancer is what the load balancers do with it: healthy, unhealthy, draining or out; empty without any.
	Balancer string                `json:"loadBalancer,omitempty"`
	Members  []Member              `json:"members,omitempty"`
	Missing  []condition.Condition `json:"missing,omitempty"`
}

// A Member is one of etcd.
type Member struct {
	Etcd string `json:"etcd,omitempty"`
	Name string `json:"name"`
	// Role is leader, follower or learner, and that it is unhealthy, or that this is unknown, before these.
	Role string `json:"role"`
	// Behind is how many entries of the log it has not applied yet.
	Behind uint64 `json:"behind"`
	// Attached reports that its volume is attached to the instance.
	Attached bool   `json:"volumeAttached"`
	Reason   string `json:"reason,omitempty"`
}

// A Group is one of workers.
type Group struct {
	Name      string   `json:"name"`
	Zones     []string `json:"zones"`
	Min       int      `json:"min"`
	Max       int      `json:"max"`
	InService int      `json:"inService"`
	// Old are the instances that are to be replaced.
	Old  int `json:"old"`
	Turn int `json:"turn,omitempty"`
	// Nodes are its instances.
	Nodes []Worker `json:"nodes,omitempty"`
}

// A Worker is one instance of a worker group.
type Worker struct {
	Instance string `json:"instance"`
	Zone     string `json:"zone"`
	Type     string `json:"type,omitempty"`
	// Kubernetes is the version in its launch template; empty if that is unknown.
	Kubernetes string    `json:"kubernetes,omitempty"`
	Launched   time.Time `json:"launched,omitzero"`
	// State is Auto Scaling's lifecycle state, such as InService, or Detached while a replacement starts beside it.
	State string `json:"state"`
	// Outdated instances are to be replaced.
	Outdated bool `json:"outdated"`
}

func (in Input) describeLayout() Layout {
	l := Layout{Stages: in.Rollout.Stages, StagesTake: time.Duration(in.Rollout.Seconds) * time.Second}
	if len(topology.EtcdVolumes(in.State.Topology)) > 0 {
		l.ZoneLoss = zoneloss.Assess(in.State.Topology, in.State.Facts.Desired)
	}
	if seen := in.Report.Status; seen != nil {
		for _, n := range seen.Nodes {
			l.ControlPlane = append(l.ControlPlane, nodeOf(n, l.turnOf(n.Group)))
		}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Cluster.Topology) {
		if g.Role != topology.ControlPlane {
			l.Workers = append(l.Workers, in.describeGroup(g, l.turnOf(g.Ref())))
		}
	}
	return l
}

// turnOf is the place of a group among the stages, from 1; 0 if its instances stay.
func (l Layout) turnOf(group topology.Ref) int {
	return 1 + slices.IndexFunc(l.Stages, func(s render.Stage) bool { return s.Group == group })
}

func (in Input) describeGroup(g topology.AutoScalingGroup, turn int) Group {
	out := Group{Name: strings.TrimSuffix(g.Name, "."+in.Cluster.Name), Zones: g.Zones, Min: g.Min, Max: g.Max, Turn: turn}
	for _, m := range in.State.Instances {
		if m.Group == g.Ref() && m.InService() {
			out.InService++
		}
	}
	var outdated []render.Going
	if turn > 0 {
		outdated = in.Rollout.Stages[turn-1].Instances
	}
	out.Old = len(outdated)
	out.Nodes = listWorkers(g.Ref(), in.State.Instances, outdated)
	return out
}

func nodeOf(m controlplane.Node, turn int) Node {
	n := Node{Group: m.Group.Name, Zone: m.Zone, Instance: m.Instance, Launched: m.Launched, State: "ready", Turn: turn, Balancer: worstBalancerState(m.Balancers), Missing: m.NotReady}
	switch {
	case !m.Leaving.IsZero(), turn == 1 && (n.Balancer == "draining" || n.Balancer == "out"): // clients go first
		n.State = "leaving"
	case !m.Ready():
		n.State = "recovering"
	}
	for _, s := range m.Members {
		n.Members = append(n.Members, Member{Etcd: s.Etcd, Name: s.Name, Role: roleOf(s), Behind: s.Behind, Attached: s.Attached, Reason: s.Reason})
	}
	return n
}

func roleOf(s controlplane.Member) string {
	switch {
	case s.Health != quorum.Healthy && !s.Learner:
		return s.Health.String()
	case s.Learner:
		return "learner"
	case s.Leads:
		return "leader"
	}
	return "follower"
}

// worstBalancerState is what the load balancer says that has least use for an instance.
func worstBalancerState(all []rollout.Balancer) string {
	words := []string{"", "healthy", "unhealthy", "draining", "out"}
	word := 0
	for _, b := range all {
		switch {
		case b.State == rollout.Out:
			word = max(word, 4)
		case b.State == rollout.Draining:
			word = max(word, 3)
		case !b.Serves:
			word = max(word, 2)
		default:
			word = max(word, 1)
		}
	}
	return words[word]
}

// listWorkers lists the instances of a group, without those in its warm pool.
func listWorkers(group topology.Ref, instances []topology.Instance, outdated []render.Going) (workers []Worker) {
	for _, m := range instances {
		if m.Group != group && m.Detached != group || m.Warm() {
			continue
		}
		w := Worker{Instance: m.ID, Zone: m.Zone, Type: m.InstanceType, Kubernetes: strings.TrimPrefix(m.KubernetesVersion, "v"), Launched: m.Launched, State: cmp.Or(m.Lifecycle, m.State)}
		if m.Detached == group {
			w.State = "Detached"
		}
		w.Outdated = slices.ContainsFunc(outdated, func(g render.Going) bool { return g.ID == m.ID })
		workers = append(workers, w)
	}
	return workers
}
