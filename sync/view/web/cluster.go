package web

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/rollouts"
	"github.com/quorate/quorate/topology"
)

// A Cluster is how its last reconcile found it.
type Cluster struct {
	Name string `json:"name"`
	// Region and Kubernetes are as the manifest says.
	Region     string          `json:"region,omitempty"`
	Kubernetes string          `json:"kubernetes,omitempty"`
	State      condition.State `json:"state"`
	// Text is a sentence about the whole, and Waiting is all that keeps it from being ready.
	Text    string                `json:"text"`
	Waiting []condition.Condition `json:"waiting,omitempty"`
	Commit  Commit                `json:"commit"`
	// Notices keep nothing from happening: the cluster is stopped, or a newer image exists.
	Notices []string `json:"notices,omitempty"`
	// Pause is set while an operator has paused the cluster. The annotation quorate.dev/paused shows in Waiting only.
	Pause *state.Pause `json:"pause,omitempty"`
	// Observed is when all that follows was seen; the state is from later if AWS could not be observed since.
	Observed time.Time `json:"observed,omitzero"`
	// Asked is when the control plane was last observed. Etcd and ControlPlane are empty unless that was in the last reconcile.
	Asked        time.Time `json:"asked,omitzero"`
	Etcd         []Etcd    `json:"etcd,omitempty"`
	ControlPlane []Node    `json:"controlPlane,omitempty"`
	Workers      []Group   `json:"workers,omitempty"`
	// Backups is set if they are verified. ZoneLoss is what the loss of each zone would cost.
	Backups  []Backup          `json:"backups,omitempty"`
	ZoneLoss []zoneloss.Impact `json:"zoneLoss,omitempty"`
	// Stages are the groups whose instances are to be replaced, in that order.
	Stages []render.Stage `json:"stages,omitempty"`
	// Ends is when all of them have been, if nothing holds that up.
	Ends time.Time `json:"ends,omitzero"`
	// Rollouts are the latest ones, newest first.
	Rollouts []rollouts.Record `json:"rollouts,omitempty"`
	// Running is the reconcile that goes on.
	Running *Run `json:"running,omitempty"`
}

// Why is the reason to show first; nil if it waits for nothing.
func (c Cluster) Why() *condition.Condition {
	_, why := condition.Foremost(c.Waiting)
	if why.Code == "" {
		return nil
	}
	return &why
}

// A Commit is a commit as the pages show it.
type Commit struct {
	Hash    string `json:"hash"`
	Subject string `json:"subject,omitempty"`
	Author  string `json:"author,omitempty"`
}

// Etcd is an etcd cluster as a whole.
type Etcd struct {
	Name     string `json:"name"`
	Voters   int    `json:"voters"`
	Healthy  int    `json:"healthy"`
	Majority int    `json:"majority"`
	Text     string `json:"text"`
}

// EtcdOf has an entry for each verdict about an etcd cluster.
func EtcdOf(verdicts []quorum.Verdict) (all []Etcd) {
	for _, v := range verdicts {
		all = append(all, Etcd{v.Cluster, v.Margin.Voters, v.Margin.HealthyNow, v.Margin.Majority, v.Reason.String()})
	}
	return all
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

// found is a cluster after a reconcile. Health that the reconcile could not refresh is unknown, and is not shown.
func found(was Cluster, commit Commit, r reconcile.Result, at time.Time) Cluster {
	waiting := reasons(r)
	state, why := condition.Foremost(waiting)
	c := Cluster{Name: was.Name, State: state, Commit: commit, Text: sentence(commit.Hash, r, why), Waiting: waiting, Asked: was.Asked}
	switch {
	case r.Err != nil && !r.HealthKnown():
		c.Region, c.Kubernetes, c.Observed = was.Region, was.Kubernetes, was.Observed
		if why.Code != condition.LeaseHeld && why.Code != condition.CommitOvertaken {
			c.State = condition.Unknown
		}
		return c
	case c.State == condition.Ready && !r.Converged():
		c.State = condition.InProgress
	}
	for _, notice := range r.Planned.Notices() {
		c.Notices = append(c.Notices, notice.String())
	}
	want := r.Planned.Cluster
	c.Region, c.Kubernetes, c.Observed = want.Region, strings.TrimPrefix(want.KubernetesVersion, "v"), at
	c.Stages, c.ZoneLoss = r.Planned.Rollout.Stages, r.Planned.ZoneLoss()
	if len(c.Stages) > 0 && c.State == condition.InProgress {
		c.Ends = at.Add(time.Duration(r.Planned.Rollout.Seconds) * time.Second)
	}
	c.Etcd = EtcdOf(r.Report.Etcd)
	if status := r.Report.Status; status != nil {
		for _, m := range status.Nodes {
			c.ControlPlane = append(c.ControlPlane, nodeOf(m, c.turn(m.Group)))
		}
	}
	if len(c.Etcd)+len(c.ControlPlane) > 0 {
		c.Asked = at
	} else if r.Planned.Gone() {
		c.Asked = time.Time{}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](want.Topology) {
		if g.Role != topology.ControlPlane {
			c.Workers = append(c.Workers, groupOf(g, r, c.turn(g.Ref())))
		}
	}
	return c
}

// reasons are all that keeps a cluster from being ready, the one to show first.
func reasons(r reconcile.Result) []condition.Condition {
	all := []condition.Condition{r.Why()}
	for _, c := range r.Planned.Plan.Forbidden() {
		all = append(all, c.Reason.On(c.Ref).Prefix(c.Ref.String()+": "))
	}
	all = slices.Concat(all, r.Report.Waits(), r.Blockers(), r.Planned.DeregisteredImages())
	if r.Converged() {
		all = append(all, r.Report.Health.Problem)
	}
	var told []condition.Condition
	for _, c := range all {
		if c.Code != "" && !slices.ContainsFunc(told, c.Same) {
			told = append(told, c)
		}
	}
	return told
}

func (c Cluster) turn(group topology.Ref) int {
	return 1 + slices.IndexFunc(c.Stages, func(s render.Stage) bool { return s.Group == group })
}

func nodeOf(m controlplane.Node, turn int) Node {
	n := Node{Group: m.Group.Name, Zone: m.Zone, Instance: m.Instance, Launched: m.Launched, State: "ready", Turn: turn, Balancer: worst(m.Balancers), Missing: m.NotReady}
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

// worst is what the load balancer says that has least use for an instance.
func worst(all []rollout.Balancer) string {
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

func groupOf(g topology.AutoScalingGroup, r reconcile.Result, turn int) Group {
	out := Group{Name: strings.TrimSuffix(g.Name, "."+r.Planned.Cluster.Name), Zones: g.Zones, Min: g.Min, Max: g.Max, Turn: turn}
	for _, m := range r.Planned.State.Instances {
		if m.Group == g.Ref() && m.InService() {
			out.InService++
		}
	}
	var outdated []render.Going
	if turn > 0 {
		outdated = r.Planned.Rollout.Stages[turn-1].Instances
	}
	out.Old, out.Nodes = len(outdated), listWorkers(g.Ref(), r.Planned.State.Instances, outdated)
	return out
}
