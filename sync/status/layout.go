package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/zoneloss"
)

// Layout describes the instances of a cluster as the latest reconcile observed them.
type Layout struct {
	// Groups has the progress of all groups, also those of the control plane.
	Groups []GroupProgress `json:"groups,omitempty"`
	// ControlPlane is empty if the reconcile did not observe the control plane.
	ControlPlane []Node  `json:"controlPlane,omitempty"`
	Workers      []Group `json:"workers,omitempty"`
	// Stages are the groups whose instances are to be replaced, in order. StagesDuration is their estimated total duration.
	Stages         []render.Stage `json:"stages,omitempty"`
	StagesDuration time.Duration  `json:"-"`
	// ZoneLoss is what the loss of each zone would cost a healthy cluster. Show it only while the cluster is healthy, and no node
	// is starting or being replaced.
	ZoneLoss []zoneloss.Impact `json:"zoneLoss,omitempty"`
}

// OnlyCounts returns the layout without the details of instances and zones.
func (l Layout) OnlyCounts() Layout { return Layout{Groups: l.Groups} }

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
}

func (in Input) describeLayout() Layout {
	layout := Layout{
		Groups:         in.countGroups(),
		Stages:         in.Rollout.Stages,
		StagesDuration: time.Duration(in.Rollout.Seconds) * time.Second,
	}
	if len(topology.EtcdVolumes(in.State.Topology)) > 0 {
		layout.ZoneLoss = zoneloss.Assess(in.State.Topology, in.State.Facts.Desired)
	}

	if seen := in.Report.ControlPlane; seen != nil {
		for _, node := range seen.Nodes {
			layout.ControlPlane = append(layout.ControlPlane, in.describeNode(node, layout.rolloutPosition(node.Group)))
		}
	}

	for _, scalingGroup := range topology.Of[topology.AutoScalingGroup](in.Cluster.Topology) {
		if scalingGroup.Role == topology.ControlPlane {
			continue
		}

		ref := scalingGroup.Ref()
		group := Group{
			Name:  strings.TrimSuffix(scalingGroup.Name, "."+in.Cluster.Name),
			Zones: scalingGroup.Zones,
			Min:   scalingGroup.Min,
			Max:   scalingGroup.Max,
		}
		layout.Workers = append(layout.Workers, in.withInstances(group, ref, layout.rolloutPosition(ref)))
	}

	addon := karpenter.ReadAddon(in.Cluster.Topology)
	for _, ref := range topology.NodePoolsIn(in.Cluster.Rolling) {
		pool := addon.Pool(ref.Name)
		group := in.withInstances(Group{Name: pool.Name, Min: pool.Replicas}, ref, layout.rolloutPosition(ref))
		group.Max = cmp.Or(pool.Max, max(pool.Replicas, group.InService)) // a pool need not have a limit
		layout.Workers = append(layout.Workers, group)
	}
	return layout
}

// rolloutPosition returns the position of a group in the order of the rollout, starting at 1. It returns 0 if none of its instances
// is replaced.
func (l Layout) rolloutPosition(group topology.Ref) int {
	return 1 + slices.IndexFunc(l.Stages, func(s render.Stage) bool { return s.Group == group })
}

// withInstances adds the instances of a group, and its position in the rollout, to its description.
func (in Input) withInstances(out Group, group topology.Ref, position int) Group {
	out.RolloutPosition = position
	for _, instance := range in.State.Instances {
		if instance.Owner() == group && instance.InService() {
			out.InService++
		}
	}

	var outdated []render.OutgoingInstance
	if position > 0 {
		outdated = in.Rollout.Stages[position-1].Instances
	}
	out.Old = len(outdated)
	out.Held = len(in.Plan.Held[group])
	out.Nodes = in.listWorkers(group, outdated)
	return out
}

func (in Input) describeNode(observed health.Node, position int) Node {
	node := Node{
		Group:           observed.Group.Name,
		Zone:            observed.Zone,
		Instance:        observed.Instance,
		Launched:        observed.Launched,
		State:           "ready",
		RolloutPosition: position,
		Balancer:        worstBalancerState(observed.Balancers),
		Missing:         observed.NotReady,
		Held:            len(in.Plan.Held[observed.Group]) > 0,
	}

	isDeregistered := node.Balancer == balancerDraining || node.Balancer == balancerOut
	switch {
	case !observed.Leaving.IsZero(), position == 1 && isDeregistered: // a replacement starts with the deregistration
		node.State = "leaving"
	case !observed.Ready():
		node.State = "recovering"
	}

	for _, member := range observed.Members {
		_, exists := in.State.Topology.Get(member.Volume)
		node.Members = append(node.Members, Member{
			Etcd:     member.Etcd,
			Name:     member.Name,
			Role:     describeRole(member),
			Behind:   member.RaftLag,
			Attached: member.Attached,
			Deleted:  !exists && in.State.HasControlPlane(),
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

// listWorkers lists the instances of a group, without those in its warm pool.
func (in Input) listWorkers(group topology.Ref, outdated []render.OutgoingInstance) (workers []Worker) {
	for _, instance := range in.State.Instances {
		if instance.Owner() != group || instance.IsInWarmPool() {
			continue
		}

		worker := Worker{
			Instance:   instance.ID,
			Zone:       instance.Zone,
			Type:       instance.InstanceType,
			Kubernetes: strings.TrimPrefix(instance.KubernetesVersion, "v"),
			Launched:   instance.Launched,
			State:      cmp.Or(instance.Lifecycle, instance.State),
		}
		if instance.Detached == group {
			worker.State = "Detached"
		}

		isOutgoing := slices.ContainsFunc(outdated, func(old render.OutgoingInstance) bool { return old.ID == instance.ID })
		worker.Held = in.Plan.IsHeld(instance)
		worker.Outdated = worker.Held || isOutgoing
		workers = append(workers, worker)
	}
	return workers
}
