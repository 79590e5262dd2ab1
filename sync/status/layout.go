package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/zoneloss"
)

// Layout describes the instances of a cluster as the latest reconcile or probe observed them.
type Layout struct {
	// ListedAt is when AWS listed the instances. The state of their nodes and etcd members is as old as the health.
	ListedAt time.Time `json:"instancesListedAt,omitzero"`
	// Groups has the progress of all groups, also those of the control plane.
	Groups []GroupProgress `json:"groups,omitempty"`
	// ControlPlane is empty if the control plane was not observed.
	ControlPlane []Node  `json:"controlPlane,omitempty"`
	Workers      []Group `json:"workers,omitempty"`
	// Stages are the groups whose instances are to be replaced, in order. StagesDuration is their estimated total duration.
	Stages         []render.Stage `json:"stages,omitempty"`
	StagesDuration time.Duration  `json:"-"`
	// ZoneLoss is what the loss of each zone would cost a healthy cluster. Show it only while the cluster is healthy, and no node
	// is starting or being replaced.
	ZoneLoss []zoneloss.Impact `json:"zoneLoss,omitempty"`

	// Target and Census are what Groups, ControlPlane and Workers are computed from. Only [Build] sets them.
	Target Target        `json:"-"`
	Census health.Census `json:"-"`
}

// OnlyCounts returns the layout without the details of instances and zones.
func (l Layout) OnlyCounts() Layout { return Layout{ListedAt: l.ListedAt, Groups: l.Groups} }

// HasSurge reports whether any group has more instances than it wants, for a rollout.
func (l Layout) HasSurge() bool {
	return slices.ContainsFunc(l.Groups, func(group GroupProgress) bool { return group.Surge > 0 })
}

// HasPlan reports whether a plan has compared the instances with the manifests.
func (l Layout) HasPlan() bool { return l.Target.hasPlan }

// A Node is a control-plane node.
type Node struct {
	Group    string    `json:"group"`
	Zone     string    `json:"zone"`
	Instance string    `json:"instance,omitempty"`
	Launched time.Time `json:"launched,omitzero"`

	// State is "ready", "recovering", or "leaving" if the node is being replaced.
	State string `json:"state"`
	// RolloutPosition is the position of the node's group in the rollout, starting at 1. It is 0 if the node is not replaced.
	RolloutPosition int `json:"turn,omitempty"`
	// Held is set if the node is outdated, and stays because of drainAndTerminate: false.
	Held bool `json:"held,omitempty"`

	// Balancer is the node's worst state in any load balancer: "healthy", "unhealthy", "draining" or "out". It is empty
	// without load balancers.
	Balancer string                `json:"loadBalancer,omitempty"`
	Members  []Member              `json:"members,omitempty"`
	Missing  []condition.Condition `json:"missing,omitempty"`
}

// The values of [Node.Balancer].
const (
	balancerHealthy   = "healthy"
	balancerUnhealthy = "unhealthy"
	balancerDraining  = "draining"
	balancerOut       = "out"
)

// A Member is an etcd member.
type Member struct {
	Etcd string `json:"etcd,omitempty"`
	Name string `json:"name"`
	// Role is "leader", "follower" or "learner". For a voting member that is not healthy, it is the member's health instead.
	Role string `json:"role"`
	// Behind is the number of Raft log entries that the member has not applied yet.
	Behind uint64 `json:"behind"`
	// Attached is set if the member's volume is attached to the instance.
	Attached bool `json:"volumeAttached"`
	// Deleted is set if the volume does not exist.
	Deleted bool   `json:"volumeDeleted,omitempty"`
	Reason  string `json:"reason,omitempty"`
}

// A Group is an Auto Scaling group outside the control plane.
type Group struct {
	Name      string   `json:"name"`
	Zones     []string `json:"zones"`
	Min       int      `json:"min"`
	Max       int      `json:"max"`
	InService int      `json:"inService"`
	// Old is the number of instances that are to be replaced.
	Old             int `json:"old"`
	RolloutPosition int `json:"turn,omitempty"`
	// Held is the number of outdated instances that stay because of drainAndTerminate: false.
	Held int `json:"held,omitempty"`
	// Nodes are the group's instances.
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
	// Outdated instances are to be replaced. Those that are also Held wait for a commit to release them.
	Outdated bool `json:"outdated"`
	Held     bool `json:"held,omitempty"`
	// UpToDate says whether it matches the manifests. It is nil if no plan has compared them.
	UpToDate *bool `json:"upToDate,omitempty"`
	// Node is empty if Kubernetes could not be read.
	Node health.NodeState `json:"node,omitempty"`
}

func (in Input) describeLayout() Layout {
	layout := Layout{
		Stages:         in.Rollout.Stages,
		StagesDuration: time.Duration(in.Rollout.Seconds) * time.Second,
		Target:         in.describeTarget(),
	}
	if len(topology.EtcdVolumes(in.State.Topology)) > 0 {
		layout.ZoneLoss = zoneloss.Assess(in.State.Topology, in.State.Facts.Desired)
	}

	controlPlane := in.Health.Census.ControlPlane // a reconcile that only monitors reports none
	if seen := in.Report.ControlPlane; seen != nil {
		controlPlane = seen.Nodes
	}
	return layout.withCensus(health.TakeCensus(in.State, in.Health.Census.ListedAt, in.Nodes, controlPlane))
}

// withCensus returns the layout with all its instances described and counted from one census.
func (l Layout) withCensus(census health.Census) Layout {
	l.Census = census
	l.ListedAt, l.Groups, l.ControlPlane, l.Workers = time.Time{}, nil, nil, nil

	for _, node := range census.ControlPlane {
		l.ControlPlane = append(l.ControlPlane, l.describeNode(node))
	}

	byGroup := map[topology.Ref][]topology.Instance{}
	for _, instance := range census.Instances {
		if !instance.IsInWarmPool() {
			byGroup[instance.Owner()] = append(byGroup[instance.Owner()], instance)
		}
	}

	for _, group := range l.Target.groups {
		l.ListedAt = census.ListedAt
		l.Groups = append(l.Groups, l.Target.countGroup(group, byGroup[group.ref], census))
		if !group.isControlPlane {
			l.Workers = append(l.Workers, l.describeWorkers(group, byGroup[group.ref]))
		}
	}
	return l
}

// rolloutPosition returns the position of a group in the order of the rollout, starting at 1. It returns 0 if none of its instances
// is replaced.
func (l Layout) rolloutPosition(group topology.Ref) int {
	return 1 + slices.IndexFunc(l.Stages, func(s render.Stage) bool { return s.Group == group })
}

// describeWorkers describes a group outside the control plane, with the given instances.
func (l Layout) describeWorkers(target targetGroup, instances []topology.Instance) Group {
	group := Group{
		Name:            target.title,
		Zones:           target.zones,
		Min:             target.minSize,
		Max:             target.maxSize,
		RolloutPosition: l.rolloutPosition(target.ref),
		Held:            target.heldCount,
	}
	if group.RolloutPosition > 0 {
		group.Old = len(l.Stages[group.RolloutPosition-1].Instances)
	}

	for _, instance := range instances {
		planned := l.Target.verdicts[instance.ID]
		worker := Worker{
			Instance:   instance.ID,
			Zone:       instance.Zone,
			Type:       instance.InstanceType,
			Kubernetes: strings.TrimPrefix(cmp.Or(planned.kubernetes, instance.KubernetesVersion), "v"),
			Launched:   instance.Launched,
			State:      cmp.Or(instance.Lifecycle, instance.State),
			Outdated:   planned.isHeld || planned.isOutgoing,
			Held:       planned.isHeld,
			UpToDate:   l.Target.matches(instance),
		}
		if instance.Role != topology.Bastion {
			worker.Node = l.Census.NodeOf(instance.ID)
		}
		if instance.Detached == target.ref {
			worker.State = "Detached"
		}
		group.Nodes = append(group.Nodes, worker)

		if instance.InService() {
			group.InService++
		}
	}

	if target.isPool {
		group.Max = cmp.Or(group.Max, max(group.Min, group.InService)) // a pool need not have a limit
	}
	return group
}

func (l Layout) describeNode(observed health.Node) Node {
	position := l.rolloutPosition(observed.Group)
	node := Node{
		Group:           observed.Group.Name,
		Zone:            observed.Zone,
		Instance:        observed.Instance,
		Launched:        observed.Launched,
		State:           "ready",
		RolloutPosition: position,
		Balancer:        worstBalancerState(observed.Balancers),
		Missing:         observed.NotReady,
		Held:            l.Target.verdicts[observed.Instance].isHeld,
	}

	isDeregistered := node.Balancer == balancerDraining || node.Balancer == balancerOut
	switch {
	case !observed.Leaving.IsZero(), position == 1 && isDeregistered: // a replacement starts with the deregistration
		node.State = "leaving"
	case !observed.Ready():
		node.State = "recovering"
	}

	for _, member := range observed.Members {
		node.Members = append(node.Members, Member{
			Etcd:     member.Etcd,
			Name:     member.Name,
			Role:     describeRole(member),
			Behind:   member.RaftLag,
			Attached: member.Attached,
			Deleted:  l.Census.EtcdVolumes != nil && !l.Census.EtcdVolumes[member.Volume],
			Reason:   member.Reason,
		})
	}
	return node
}

func describeRole(member health.Member) string {
	switch {
	case member.Health != topology.MemberHealthy && !member.Learner:
		return member.Health.String()
	case member.Learner:
		return "learner"
	case member.IsLeader:
		return "leader"
	}
	return "follower"
}

// worstBalancerState returns the worst state that an instance has in any of the load balancers, or "" if there are none.
func worstBalancerState(all []health.Balancer) string {
	bestToWorst := []string{"", balancerHealthy, balancerUnhealthy, balancerDraining, balancerOut}
	worst := 0
	for _, balancer := range all {
		worst = max(worst, slices.Index(bestToWorst, describeBalancerState(balancer)))
	}
	return bestToWorst[worst]
}

func describeBalancerState(balancer health.Balancer) string {
	switch {
	case balancer.State == health.Deregistered:
		return balancerOut
	case balancer.State == health.Draining:
		return balancerDraining
	case !balancer.Healthy:
		return balancerUnhealthy
	}
	return balancerHealthy
}
