package controlplane

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Facts are AWS's answers about the control plane, as plain values.
type Facts struct {
	// Groups are the Auto Scaling groups, by name.
	Groups map[string]Group
	// Instances are those of the control plane that are pending or running, by id.
	Instances map[string]Instance
	// Volumes are those of etcd.
	Volumes map[topology.Ref]Volume
	// Targets says of each load balancer how the instances behind it are, by id. One that it does not know has no state.
	Targets map[topology.Ref]map[string]TargetState
}

// A Group is an Auto Scaling group as it is now.
type Group struct {
	Instances []GroupInstance
	// Marks are the tags by which the service remembers what it did about the group.
	Marks topology.Tags
	// Templated groups launch from a template, of which Pinned is the version.
	Templated bool
	Pinned    string
	Desired   int
	// Deleting groups are being deleted, and Suspended ones launch nothing.
	Deleting, Suspended bool
}

// A GroupInstance is an instance as its group sees it, in the words of Auto Scaling.
type GroupInstance struct{ ID, Lifecycle, Health string }

// counted are the instances that the group counts on: not the ones that it is terminating already.
func (g Group) counted() []GroupInstance {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(i GroupInstance) bool { return !repair.Counts(i.Lifecycle) })
}

// An Instance is one of EC2.
type Instance struct {
	repair.Instance
	Zone    string
	Address netip.Addr
	// Leaving is when it was begun to be taken out of service; zero for all others.
	Leaving time.Time
	// Timed reports that the instance has the tag that says how long it took to become ready.
	Timed bool
	// Transfers are the attempts to move etcd leadership off it.
	Transfers TransferAttempts
	// EtcdVersions is the value of [topology.TagEtcdVersions]; empty without the tag.
	EtcdVersions string
}

// A Volume is one of EBS.
type Volume struct {
	ID          string
	Tags        topology.Tags
	Attachments []Attachment
}

// An Attachment of a volume to an instance has EC2's state: attaching, attached, detaching, busy.
type Attachment struct {
	Instance, State string
	Since           time.Time
}

// A TargetState is how a load balancer finds an instance, in the words of target groups.
type TargetState string

// The states that mean something here.
const (
	TargetHealthy           TargetState = "healthy"
	TargetUnhealthy         TargetState = "unhealthy"
	TargetDraining          TargetState = "draining"
	TargetUnhealthyDraining TargetState = "unhealthy.draining"
)

// holder is the control-plane group whose instance a volume is attached to; zero if it is free, or attached elsewhere.
func (f Facts) holder(volume topology.Ref) topology.Ref {
	for _, a := range f.Volumes[volume].Attachments {
		for name, group := range f.Groups {
			if slices.ContainsFunc(group.Instances, func(i GroupInstance) bool { return i.ID == a.Instance }) {
				return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name}
			}
		}
	}
	return topology.Ref{}
}

// examine finds the live instance of a node, and what it lacks: it is to be in service, with its volumes attached,
// healthy at the load balancers, and a ready node.
func (s Status) examine(n *Node) {
	live := s.facts.Groups[n.Group.Name].counted()
	if len(live) != 1 {
		n.unmet = append(n.unmet, condition.Of(condition.InstancesMiscounted, "group", n.Group, "count", len(live)))
		return
	}
	id := live[0].ID
	instance, running := s.facts.Instances[id]
	if !running {
		n.unmet = append(n.unmet, condition.Of(condition.InstanceNotRunning, "instance", id))
		return
	}
	n.Instance = id
	n.Address = instance.Address
	n.Launched = instance.Launched
	n.Leaving = instance.Leaving
	n.timed = instance.Timed
	n.transfers = instance.Transfers
	if live[0].Lifecycle != "InService" || live[0].Health != "Healthy" {
		n.unmet = append(n.unmet, condition.Of(condition.InstanceNotInService, "instance", id, "state", live[0].Lifecycle, "health", live[0].Health))
	}
	n.unattached = s.facts.volumesMissing(*n)
	n.unmet = append(n.unmet, n.unattached...)
	if targets := s.facts.targetsMissing(*n); n.Leaving.IsZero() {
		n.unmet = append(n.unmet, targets...)
	} else {
		n.withheld = append([]condition.Condition{condition.Of(condition.InstanceGoes, "instance", id)}, targets...)
	}
	if s.joined != nil {
		n.joined, n.unjoined = s.joined[id], s.nodeMissing(id)
	}
}

func (s Status) nodeMissing(instance string) condition.Condition {
	node, joined := s.joined[instance]
	switch {
	case s.silent != "":
		return condition.Of(condition.KubernetesSilent, "why", s.silent)
	case !joined:
		return condition.Of(condition.NodeNotJoined, "instance", instance)
	case !node.Ready:
		return condition.Of(condition.NodeNotReady, "node", node.Name, "why", node.Reason)
	}
	return condition.Condition{}
}

func (f Facts) volumesMissing(n Node) []condition.Condition {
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

func (f Facts) targetsMissing(n Node) []condition.Condition {
	var missing []condition.Condition
	for _, ref := range balancersOf(n.wanted) {
		if state := cmp.Or(f.Targets[ref][n.Instance], "not registered"); state != TargetHealthy {
			missing = append(missing, condition.Of(condition.InstanceUnhealthyAt, "instance", n.Instance, "state", state, "balancer", ref))
		}
	}
	return missing
}

// balancersOf are the load balancers through which clients reach a control-plane node: target groups, and the cluster's
// own Classic load balancers. Foreign ones say nothing of the API.
func balancersOf(group topology.AutoScalingGroup) []topology.Ref {
	classics := slices.DeleteFunc(topology.SortRefs(group.ClassicLoadBalancers), func(ref topology.Ref) bool { return ref.Kind != topology.KindClassicELB })
	targets := slices.DeleteFunc(slices.Clone(group.TargetGroups), func(ref topology.Ref) bool { return ref.Kind == topology.KindGiven })
	if len(targets)+len(classics) == 0 {
		return group.TargetGroups // AWS may have omitted the cluster's own from its list
	}
	return slices.Concat(targets, classics)
}

// weigh says of each load balancer what it does with each node, and who would be left there.
func (s Status) weigh() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, ref := range balancersOf(n.wanted) {
			state := s.facts.Targets[ref][n.Instance]
			seen := rollout.Balancer{Name: ref.String(), State: rollout.Registered, Serves: state == TargetHealthy, Others: s.othersAt(ref, *n)}
			switch state {
			case "":
				seen.State = rollout.Out
			case TargetDraining, TargetUnhealthyDraining:
				seen.State = rollout.Draining
			case TargetHealthy, TargetUnhealthy: // and whatever else is not known to be over
			}
			n.Balancers = append(n.Balancers, seen)
		}
	}
}

// othersAt counts the nodes that serve clients there and would still do so without n's zone. Where the whole control
// plane is in one zone, that promise cannot be made, and any other node counts.
func (s Status) othersAt(ref topology.Ref, n Node) int {
	elsewhere := slices.ContainsFunc(s.Nodes, func(other Node) bool { return other.Zone != n.Zone })
	count := 0
	for id, state := range s.facts.Targets[ref] {
		instance, ours := s.facts.Instances[id]
		if state == TargetHealthy && ours && id != n.Instance && (!elsewhere || instance.Zone != n.Zone) {
			count++
		}
	}
	return count
}
