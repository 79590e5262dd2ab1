package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/topology"
)

// checkInstance finds the node's live instance and records its problems. The instance must be in service, have its etcd volumes
// attached, be healthy at its load balancers, and be Ready in Kubernetes.
func (s ControlPlane) checkInstance(node *Node) {
	live := s.AWS.Groups[node.Group.Name].ActiveInstances()
	if len(live) != 1 {
		node.awsProblems = append(node.awsProblems, condition.Of(condition.InstancesMiscounted, "group", node.Group, "count", len(live)))
		return
	}

	id := live[0].ID
	instance, running := s.AWS.Instances[id]
	if !running {
		node.awsProblems = append(node.awsProblems, condition.Of(condition.InstanceNotInService, "instance", id, "state", "not running"))
		return
	}

	node.Instance = id
	node.Address = instance.Address
	node.Launched = instance.Launched
	node.Leaving = instance.Leaving
	node.HasReadyAfterTag = instance.HasReadyAfterTag
	node.Transfers = instance.Transfers

	if live[0].Lifecycle != "InService" || live[0].Health != "Healthy" {
		state := fmt.Sprintf("%s and %s, not yet in service", live[0].Lifecycle, live[0].Health)
		node.awsProblems = append(node.awsProblems, condition.Of(condition.InstanceNotInService, "instance", id, "state", state))
	}

	node.volumeProblems = s.checkVolumes(*node)
	node.awsProblems = append(node.awsProblems, node.volumeProblems...)

	// A node that is leaving is deregistered on purpose, so its state at the load balancers is no fault.
	targets := s.checkTargets(*node)
	if node.Leaving.IsZero() {
		node.awsProblems = append(node.awsProblems, targets...)
	} else {
		node.removalEffects = append([]condition.Condition{condition.Of(condition.InstanceGoes, "instance", id)}, targets...)
	}

	if s.KubeNodes.HasAccess {
		node.KubeNode = s.KubeNodes.ByInstance[id]
		node.KubeProblem = s.checkKubeNode(id)
	}
}

// checkKubeNode returns why the instance is not a Ready node in Kubernetes, or the zero condition if it is one.
func (s ControlPlane) checkKubeNode(instance string) condition.Condition {
	node, joined := s.KubeNodes.ByInstance[instance]
	switch {
	case s.KubeError != "":
		return condition.Of(condition.KubernetesSilent, "why", s.KubeError)
	case !joined:
		return condition.Of(condition.NodeNotJoined, "instance", instance)
	case !node.Ready:
		return condition.Of(condition.NodeNotReady, "node", node.Name, "why", node.Reason)
	}
	return condition.Condition{}
}

// checkVolumes returns a condition for each etcd volume that is missing or not attached to the node's instance. It also sets
// Attached on the node's members.
func (s ControlPlane) checkVolumes(n Node) []condition.Condition {
	var missing []condition.Condition
	for i, member := range n.Members {
		volume, found := s.AWS.Volumes[member.Volume]
		attached := volume.IsAttachedTo(n.Instance)
		n.Members[i].Attached = attached

		switch {
		case !found:
			missing = append(missing, condition.Of(condition.VolumeMissing, "volume", member.Volume))
		case !attached:
			missing = append(missing, condition.Of(condition.VolumeNotAttached, "volume", member.Volume, "instance", n.Instance))
		}
	}
	return missing
}

// checkTargets returns a condition for each load balancer at which the node's instance is not healthy.
func (s ControlPlane) checkTargets(n Node) []condition.Condition {
	var missing []condition.Condition
	for _, ref := range actual.BalancersOf(n.Spec) {
		if state := cmp.Or(s.AWS.Targets[ref][n.Instance], "not registered"); state != actual.TargetHealthy {
			missing = append(missing, condition.Of(condition.InstanceNotInService,
				"instance", n.Instance,
				"state", fmt.Sprintf("%s at %s", state, ref),
			))
		}
	}
	return missing
}

// setBalancerStates fills in Node.Balancers: the state of each node at its load balancers, and how many other targets are
// healthy.
func (s ControlPlane) setBalancerStates() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, ref := range actual.BalancersOf(n.Spec) {
			state := s.AWS.Targets[ref][n.Instance]
			balancer := Balancer{
				Name:                ref.String(),
				State:               Registered,
				Healthy:             state == actual.TargetHealthy,
				HealthyInOtherZones: s.countOtherHealthyTargets(ref, *n),
			}
			switch state {
			case "":
				balancer.State = Deregistered
			case actual.TargetDraining, actual.TargetUnhealthyDraining:
				balancer.State = Draining
			case actual.TargetHealthy, actual.TargetUnhealthy, actual.TargetUnused: // these and all other states count as registered
			}
			n.Balancers = append(n.Balancers, balancer)
		}
	}
}

// countOtherHealthyTargets counts the healthy control-plane targets of a load balancer outside n's zone. If the whole control
// plane is in one zone, it counts those of all other nodes.
func (s ControlPlane) countOtherHealthyTargets(ref topology.Ref, n Node) int {
	multiZone := slices.ContainsFunc(s.Nodes, func(other Node) bool { return other.Zone != n.Zone })
	count := 0
	for id, state := range s.AWS.Targets[ref] {
		instance, isControlPlane := s.AWS.Instances[id]
		isIndependent := id != n.Instance && (!multiZone || instance.Zone != n.Zone)
		if state == actual.TargetHealthy && isControlPlane && isIndependent {
			count++
		}
	}
	return count
}

// deriveReadiness fills in the exported readiness and health fields of all nodes and members. Call it after all checks.
func (s ControlPlane) deriveReadiness() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.FailedChecks = slices.Concat(n.awsProblems, n.removalEffects)
		n.Problems = s.nodeProblems(*n)
		n.NotReady = slices.Concat(n.Problems, n.removalEffects)
		n.Faults = s.findFaults(*n)
		n.silentMembers = s.listSilentMembers(*n)
		for j := range n.Members {
			s.setMemberHealth(&n.Members[j])
		}
	}
}

// setMemberHealth copies the probe result of a member from the report of its etcd cluster.
func (s ControlPlane) setMemberHealth(m *Member) {
	for _, report := range s.Etcd {
		if report.Name != m.Etcd {
			continue
		}

		m.Reason = report.Reasons[m.Name]
		m.RaftLag = report.RaftLag[m.Name]
		m.IsLeader = report.Leader != "" && report.Leader == m.Name
		for _, reported := range report.Members {
			if reported.Name == m.Name {
				m.Health = reported.Health
				m.Learner = reported.Learner
			}
		}
	}
}

// nodeProblems returns the problems of a node in AWS, etcd and Kubernetes, without those that its removal from service caused.
func (s ControlPlane) nodeProblems(n Node) []condition.Condition {
	reasons := slices.Concat(n.awsProblems, s.MemberProblems(n))
	if n.KubeProblem.IsSet() {
		reasons = append(reasons, n.KubeProblem)
	}
	return reasons
}

// MemberProblems returns a condition for each etcd member on the node that is not a healthy voter.
func (s ControlPlane) MemberProblems(n Node) []condition.Condition {
	var reasons []condition.Condition
	for _, report := range s.Etcd {
		for _, member := range report.Members {
			switch {
			case !n.HostsMember(report.Name, member.Name):
			case member.Learner:
				reasons = append(reasons, condition.Of(condition.EtcdMemberLearner, "member", member.Name, "etcd", report.Name))
			case member.Health != topology.MemberHealthy:
				reasons = append(reasons, memberHealthProblem(report, member))
			}
		}
	}
	return reasons
}

// findFaults returns the node's problems in AWS, and a condition for each of its etcd members that is known to be unhealthy.
func (s ControlPlane) findFaults(n Node) []condition.Condition {
	reasons := slices.Clone(n.awsProblems)
	for _, report := range s.Etcd {
		for _, member := range report.Members {
			if n.HostsMember(report.Name, member.Name) && member.Health == topology.MemberUnhealthy {
				reasons = append(reasons, memberHealthProblem(report, member))
			}
		}
	}
	return reasons
}

// listSilentMembers returns a condition for each member on the node whose health is unknown, although its cluster has quorum.
func (s ControlPlane) listSilentMembers(n Node) (silent []condition.Condition) {
	for _, report := range s.Etcd {
		if s.summarizeEtcd(report).Margin() < 0 {
			continue // all members are unknown then, which says nothing about this node
		}

		for _, member := range report.Members {
			if n.HostsMember(report.Name, member.Name) && member.Health == topology.MemberUnknown {
				silent = append(silent, memberHealthProblem(report, member))
			}
		}
	}
	return silent
}

// memberHealthProblem returns the condition for an etcd member that is unhealthy, or whose health is unknown.
func memberHealthProblem(r etcdclient.Report, member topology.EtcdMember) condition.Condition {
	why := r.Reasons[member.Name]
	if why != "" {
		why = ": " + why
	}
	if member.Health == topology.MemberUnknown {
		return condition.Of(condition.EtcdMemberUnknown, "member", member.Name, "etcd", r.Name, "why", why)
	}
	return condition.Of(condition.EtcdMemberUnhealthy, "member", member.Name, "etcd", r.Name, "why", why)
}
