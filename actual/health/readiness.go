package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// checkInstance finds the node's live instance and records its problems. The instance must be in service, have its etcd volumes
// attached, be healthy at its load balancers, and be Ready in Kubernetes.
func (cp ControlPlane) checkInstance(node *Node) {
	live := cp.AWS.Groups[node.Group.Name].ActiveInstances()
	if len(live) != 1 {
		node.awsProblems = append(node.awsProblems, condition.Of(condition.InstancesMiscounted, "group", node.Group, "count", len(live)))
		return
	}

	id := live[0].ID
	instance, running := cp.AWS.Instances[id]
	if !running {
		node.awsProblems = append(node.awsProblems, notInService(id, "not running"))
		return
	}

	node.Instance = id
	node.Address = instance.Address
	node.Launched = instance.Launched
	node.Leaving = instance.Leaving
	node.HasReadyAfterTag = instance.HasReadyAfterTag
	node.Transfers = instance.Transfers
	for i, member := range node.Members {
		node.Members[i].Attached = cp.AWS.Volumes[member.Volume].IsAttachedTo(id)
	}

	if inGroup := live[0]; inGroup.Lifecycle != "InService" || inGroup.Health != "Healthy" {
		state := fmt.Sprintf("not in service (Auto Scaling says %s and %s)", inGroup.Lifecycle, inGroup.Health)
		node.awsProblems = append(node.awsProblems, notInService(id, state))
	}

	node.volumeProblems = cp.checkVolumes(*node)
	node.awsProblems = append(node.awsProblems, node.volumeProblems...)

	// A node that is leaving is deregistered on purpose, so its state at the load balancers is no fault.
	targets := cp.checkTargets(*node)
	if node.Leaving.IsZero() {
		node.awsProblems = append(node.awsProblems, targets...)
	} else {
		node.removalEffects = append([]condition.Condition{condition.Of(condition.InstanceGoes, "instance", id)}, targets...)
	}

	if cp.KubeNodes.HasAccess {
		node.KubeNode = cp.KubeNodes.ByInstance[id]
		node.KubeProblem = cp.checkKubeNode(id)
	}
}

func notInService(instance, state string) condition.Condition {
	return condition.Of(condition.InstanceNotInService, "instance", instance, "state", state)
}

// checkKubeNode returns why the instance is not a Ready node in Kubernetes, or the zero condition if it is one.
func (cp ControlPlane) checkKubeNode(instance string) condition.Condition {
	node, joined := cp.KubeNodes.ByInstance[instance]
	switch {
	case cp.KubeError != "":
		return condition.Of(condition.KubernetesSilent, "why", cp.KubeError)
	case !joined:
		return condition.Of(condition.NodeNotJoined, "instance", instance)
	case !node.Ready:
		return condition.Of(condition.NodeNotReady, "node", node.Name, "why", node.Reason)
	}
	return condition.Condition{}
}

// checkVolumes returns a condition for each etcd volume that is missing or not attached to the node's instance.
func (cp ControlPlane) checkVolumes(node Node) []condition.Condition {
	var problems []condition.Condition
	for _, member := range node.Members {
		volume, found := cp.AWS.Volumes[member.Volume]
		switch {
		case !found:
			problems = append(problems, condition.Of(condition.VolumeMissing, "volume", member.Volume))
		case !volume.IsAttachedTo(node.Instance):
			problems = append(problems, condition.Of(condition.VolumeNotAttached, "volume", member.Volume, "instance", node.Instance))
		}
	}
	return problems
}

// checkTargets returns a condition for each load balancer at which the node's instance is not healthy.
func (cp ControlPlane) checkTargets(node Node) []condition.Condition {
	var problems []condition.Condition
	for _, balancer := range actual.BalancersOf(node.Spec) {
		state := cmp.Or(cp.AWS.Targets[balancer][node.Instance], "not registered")
		if state == "initial" {
			state = "waiting for its first health checks"
		}
		if state != actual.TargetHealthy {
			problems = append(problems, notInService(node.Instance, fmt.Sprintf("%s at %s", state, balancer)))
		}
	}
	return problems
}

// setBalancerStates fills in Node.Balancers: the state of each node at its load balancers, and how many other targets are
// healthy.
func (cp *ControlPlane) setBalancerStates() {
	for i := range cp.Nodes {
		node := &cp.Nodes[i]
		for _, ref := range actual.BalancersOf(node.Spec) {
			state := cp.AWS.Targets[ref][node.Instance]
			node.Balancers = append(node.Balancers, Balancer{
				Name:                ref.String(),
				State:               registrationOf(state),
				Healthy:             state == actual.TargetHealthy,
				HealthyInOtherZones: cp.countOtherHealthyTargets(ref, *node),
			})
		}
	}
}

func registrationOf(state actual.TargetState) Registration {
	switch state {
	case "":
		return Deregistered
	case actual.TargetDraining:
		return Draining
	default:
		return Registered
	}
}

// countOtherHealthyTargets counts the healthy control-plane targets of a load balancer outside the node's zone. If the whole control
// plane is in one zone, it counts those of all other nodes.
func (cp ControlPlane) countOtherHealthyTargets(ref topology.Ref, node Node) int {
	multiZone := slices.ContainsFunc(cp.Nodes, func(other Node) bool { return other.Zone != node.Zone })
	count := 0
	for id, state := range cp.AWS.Targets[ref] {
		instance, isControlPlane := cp.AWS.Instances[id]
		isIndependent := id != node.Instance && (!multiZone || instance.Zone != node.Zone)
		if state == actual.TargetHealthy && isControlPlane && isIndependent {
			count++
		}
	}
	return count
}

// deriveReadiness fills in the exported readiness and health fields of all nodes and members. Call it after all checks.
func (cp *ControlPlane) deriveReadiness() {
	for i := range cp.Nodes {
		node := &cp.Nodes[i]
		node.FailedChecks = slices.Concat(node.awsProblems, node.removalEffects)
		node.Problems = cp.nodeProblems(*node)
		node.NotReady = slices.Concat(node.Problems, node.removalEffects)
		node.Faults = cp.findFaults(*node)
		node.silentMembers = cp.listSilentMembers(*node)
		for j := range node.Members {
			cp.setMemberHealth(&node.Members[j])
		}
	}
}

// setMemberHealth copies the probe result of a member from the report of its etcd cluster.
func (cp ControlPlane) setMemberHealth(member *Member) {
	for _, report := range cp.Etcd {
		if report.Name != member.Etcd {
			continue
		}

		member.Reason = report.Reasons[member.Name]
		member.RaftLag = report.RaftLag[member.Name]
		member.IsLeader = report.Leader != "" && report.Leader == member.Name
		for _, reported := range report.Members {
			if reported.Name == member.Name {
				member.Health = reported.Health
				member.Learner = reported.Learner
			}
		}
	}
}

// nodeProblems returns the problems of a node in AWS, etcd and Kubernetes, without those that its removal from service caused.
func (cp ControlPlane) nodeProblems(node Node) []condition.Condition {
	reasons := slices.Concat(node.awsProblems, cp.MemberProblems(node))
	if node.KubeProblem.IsSet() {
		reasons = append(reasons, node.KubeProblem)
	}
	return reasons
}

// MemberProblems returns a condition for each etcd member on the node that is not a healthy voter.
func (cp ControlPlane) MemberProblems(node Node) []condition.Condition {
	var reasons []condition.Condition
	for _, report := range cp.Etcd {
		for _, member := range report.Members {
			if !node.HostsMember(report.Name, member.Name) {
				continue
			}

			switch {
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
func (cp ControlPlane) findFaults(node Node) []condition.Condition {
	reasons := slices.Clone(node.awsProblems)
	for _, report := range cp.Etcd {
		for _, member := range report.Members {
			if node.HostsMember(report.Name, member.Name) && member.Health == topology.MemberUnhealthy {
				reasons = append(reasons, memberHealthProblem(report, member))
			}
		}
	}
	return reasons
}

// listSilentMembers returns a condition for each member on the node whose health is unknown, although its cluster has quorum.
func (cp ControlPlane) listSilentMembers(node Node) (silent []condition.Condition) {
	for _, report := range cp.Etcd {
		if cp.summarizeEtcd(report).Margin() < 0 {
			continue // all members are unknown then, which says nothing about this node
		}

		for _, member := range report.Members {
			if node.HostsMember(report.Name, member.Name) && member.Health == topology.MemberUnknown {
				silent = append(silent, memberHealthProblem(report, member))
			}
		}
	}
	return silent
}

// memberHealthProblem returns the condition for an etcd member that is unhealthy, or whose health is unknown.
func memberHealthProblem(report etcdstatus.Report, member topology.EtcdMember) condition.Condition {
	why := report.Reasons[member.Name]
	if why != "" {
		why = ": " + why
	}
	if member.Health == topology.MemberUnknown {
		return condition.Of(condition.EtcdMemberUnknown, "member", member.Name, "etcd", report.Name, "why", why)
	}
	return condition.Of(condition.EtcdMemberUnhealthy, "member", member.Name, "etcd", report.Name, "why", why)
}
