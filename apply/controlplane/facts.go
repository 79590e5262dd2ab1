package controlplane

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Facts are the AWS responses about the control plane, as plain values.
type Facts struct {
	// Groups are the Auto Scaling groups, by name.
	Groups map[string]Group
	// Instances are the pending and running control-plane instances, by ID.
	Instances map[string]Instance
	// Volumes are the etcd volumes.
	Volumes map[topology.Ref]Volume
	// Targets has the target health at each load balancer, by instance ID. An instance that is not registered has no entry.
	Targets map[topology.Ref]map[string]TargetState
}

// A Group is an Auto Scaling group as it is now.
type Group struct {
	Instances []GroupInstance
	// Marks are the tags in which Quorate records rollouts and repairs of the group.
	Marks topology.Tags
	// UsesLaunchTemplate is set if the group uses a launch template. Pinned is the version that it launches.
	UsesLaunchTemplate bool
	Pinned             string
	Desired            int
	// Deleting is set while the group is being deleted, and Suspended while its Launch process is suspended.
	Deleting, Suspended bool
}

// A GroupInstance is an instance with its Auto Scaling lifecycle state and health status.
type GroupInstance struct{ ID, Lifecycle, Health string }

// activeInstances returns the group's instances, except those that it is terminating or detaching.
func (g Group) activeInstances() []GroupInstance {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(i GroupInstance) bool { return !repair.IsActiveLifecycle(i.Lifecycle) })
}

// An Instance is an EC2 instance of the control plane.
type Instance struct {
	repair.Instance
	Zone    string
	Address netip.Addr
	// Leaving is when Quorate began to take the instance out of service; zero if it has not.
	Leaving time.Time
	// HasReadyAfterTag reports that the instance has the tag that says how long it took to become ready.
	HasReadyAfterTag bool
	// Transfers are the attempts to move etcd leadership off it.
	Transfers TransferAttempts
	// EtcdVersions is the value of [topology.TagEtcdVersions]; empty without the tag.
	EtcdVersions string
}

// A Volume is an EBS volume.
type Volume struct {
	ID          string
	Tags        topology.Tags
	Attachments []Attachment
}

// An Attachment links a volume to an instance. State is EC2's: attaching, attached, detaching or busy.
type Attachment struct {
	Instance, State string
	Since           time.Time
}

// A TargetState is the health of an instance at a load balancer, as target groups name it.
type TargetState string

// The target states that this package distinguishes.
const (
	TargetHealthy           TargetState = "healthy"
	TargetUnhealthy         TargetState = "unhealthy"
	TargetDraining          TargetState = "draining"
	TargetUnhealthyDraining TargetState = "unhealthy.draining"
)

// attachedGroup returns the control-plane group whose instance has the volume attached, or the zero Ref.
func (f Facts) attachedGroup(volume topology.Ref) topology.Ref {
	for _, a := range f.Volumes[volume].Attachments {
		for name, group := range f.Groups {
			if slices.ContainsFunc(group.Instances, func(i GroupInstance) bool { return i.ID == a.Instance }) {
				return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name}
			}
		}
	}
	return topology.Ref{}
}

// checkInstance finds the node's live instance and records its problems. The instance must be in service, have its etcd volumes
// attached, be healthy at its load balancers, and be Ready in Kubernetes.
func (s Status) checkInstance(n *Node) {
	live := s.facts.Groups[n.Group.Name].activeInstances()
	if len(live) != 1 {
		n.awsProblems = append(n.awsProblems, condition.Of(condition.InstancesMiscounted, "group", n.Group, "count", len(live)))
		return
	}
	id := live[0].ID
	instance, running := s.facts.Instances[id]
	if !running {
		n.awsProblems = append(n.awsProblems, condition.Of(condition.InstanceNotInService, "instance", id, "state", "not running"))
		return
	}
	n.Instance = id
	n.Address = instance.Address
	n.Launched = instance.Launched
	n.Leaving = instance.Leaving
	n.hasReadyAfterTag = instance.HasReadyAfterTag
	n.transfers = instance.Transfers
	if live[0].Lifecycle != "InService" || live[0].Health != "Healthy" {
		state := fmt.Sprintf("%s and %s, not yet in service", live[0].Lifecycle, live[0].Health)
		n.awsProblems = append(n.awsProblems, condition.Of(condition.InstanceNotInService, "instance", id, "state", state))
	}
	n.volumeProblems = s.facts.checkVolumes(*n)
	n.awsProblems = append(n.awsProblems, n.volumeProblems...)
	targets := s.facts.checkTargets(*n)
	if n.Leaving.IsZero() {
		n.awsProblems = append(n.awsProblems, targets...)
	} else {
		n.removalEffects = append([]condition.Condition{condition.Of(condition.InstanceGoes, "instance", id)}, targets...)
	}
	if s.kubeNodes != nil {
		n.kubeNode = s.kubeNodes[id]
		n.kubeProblem = s.checkKubeNode(id)
	}
}

// checkKubeNode returns why the instance is not a Ready node in Kubernetes, or the zero condition if it is one.
func (s Status) checkKubeNode(instance string) condition.Condition {
	node, joined := s.kubeNodes[instance]
	switch {
	case s.kubeError != "":
		return condition.Of(condition.KubernetesSilent, "why", s.kubeError)
	case !joined:
		return condition.Of(condition.NodeNotJoined, "instance", instance)
	case !node.Ready:
		return condition.Of(condition.NodeNotReady, "node", node.Name, "why", node.Reason)
	}
	return condition.Condition{}
}

// checkVolumes returns a condition for each etcd volume that is missing or not attached to the node's instance. It also sets
// Attached on the node's members.
func (f Facts) checkVolumes(n Node) []condition.Condition {
	var missing []condition.Condition
	for i, m := range n.Members {
		volume, found := f.Volumes[m.Volume]
		attached := slices.ContainsFunc(volume.Attachments, func(a Attachment) bool { return a.Instance == n.Instance && a.State == "attached" })
		n.Members[i].Attached = attached
		switch {
		case !found:
			missing = append(missing, condition.Of(condition.VolumeMissing, "volume", m.Volume))
		case !attached:
			missing = append(missing, condition.Of(condition.VolumeNotAttached, "volume", m.Volume, "instance", n.Instance))
		}
	}
	return missing
}

// checkTargets returns a condition for each load balancer at which the node's instance is not healthy.
func (f Facts) checkTargets(n Node) []condition.Condition {
	var missing []condition.Condition
	for _, ref := range balancersOf(n.wanted) {
		if state := cmp.Or(f.Targets[ref][n.Instance], "not registered"); state != TargetHealthy {
			missing = append(missing, condition.Of(condition.InstanceNotInService, "instance", n.Instance, "state", fmt.Sprintf("%s at %s", state, ref)))
		}
	}
	return missing
}

// balancersOf returns the load balancers through which clients reach a group: the cluster's own target groups and Classic load
// balancers. External ones say nothing about the API, and are only used if there is no other.
func balancersOf(group topology.AutoScalingGroup) []topology.Ref {
	classics := slices.DeleteFunc(topology.SortRefs(group.ClassicLoadBalancers), func(ref topology.Ref) bool { return ref.Kind != topology.KindClassicELB })
	targets := slices.DeleteFunc(slices.Clone(group.TargetGroups), func(ref topology.Ref) bool { return ref.Kind == topology.KindGiven })
	if len(targets)+len(classics) == 0 {
		return group.TargetGroups // AWS may have omitted the cluster's own from its list
	}
	return slices.Concat(targets, classics)
}

// setBalancerStates fills in Node.Balancers: the state of each node at its load balancers, and how many other targets are
// healthy.
func (s Status) setBalancerStates() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, ref := range balancersOf(n.wanted) {
			state := s.facts.Targets[ref][n.Instance]
			balancer := rollout.Balancer{Name: ref.String(), State: rollout.Registered, Healthy: state == TargetHealthy, HealthyInOtherZones: s.countOtherHealthyTargets(ref, *n)}
			switch state {
			case "":
				balancer.State = rollout.Deregistered
			case TargetDraining, TargetUnhealthyDraining:
				balancer.State = rollout.Draining
			case TargetHealthy, TargetUnhealthy: // these and all other states count as registered
			}
			n.Balancers = append(n.Balancers, balancer)
		}
	}
}

// countOtherHealthyTargets counts the healthy control-plane targets of a load balancer outside n's zone. If the whole control
// plane is in one zone, it counts those of all other nodes.
func (s Status) countOtherHealthyTargets(ref topology.Ref, n Node) int {
	multiZone := slices.ContainsFunc(s.Nodes, func(other Node) bool { return other.Zone != n.Zone })
	count := 0
	for id, state := range s.facts.Targets[ref] {
		instance, isControlPlane := s.facts.Instances[id]
		isIndependent := id != n.Instance && (!multiZone || instance.Zone != n.Zone)
		if state == TargetHealthy && isControlPlane && isIndependent {
			count++
		}
	}
	return count
}
