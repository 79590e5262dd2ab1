package health

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A Check is the result of one independent health check of an instance. The checks test different things, and reach the
// instance by different network paths. Only the etcd check depends on Quorate's own connection to the instance.
type Check struct {
	Name   string // "etcd", "load balancer"
	Result CheckResult
	// Reason explains the result, or why the check could not be made.
	Reason string
}

// CheckResult is the result of a health check. It is CheckUnknown if the check was not made or was inconclusive.
type CheckResult int

// The results of a health check.
const (
	CheckUnknown CheckResult = iota
	CheckPassed
	CheckFailed
)

// IsConfirmedBroken reports whether an instance is confirmed to be broken, and may be terminated: at least two checks say unhealthy, and
// none says healthy.
func IsConfirmedBroken(checks []Check) bool {
	hasPassedCheck := slices.ContainsFunc(checks, func(check Check) bool { return check.Result == CheckPassed })
	return HasTwoFailedChecks(checks) && !hasPassedCheck
}

// HasTwoFailedChecks reports whether at least two checks say unhealthy, whatever the others say. That is enough to reject a new
// launch template: with a wrong API server flag, etcd is healthy on a node that serves no client.
func HasTwoFailedChecks(checks []Check) bool {
	return CountFailedChecks(checks) > 1
}

// CountFailedChecks returns how many checks say unhealthy.
func CountFailedChecks(checks []Check) (count int) {
	for _, check := range checks {
		if check.Result == CheckFailed {
			count++
		}
	}
	return count
}

// DescribeDoubt says why the instance is not confirmed to be broken: a check says healthy, or too few say unhealthy.
func DescribeDoubt(checks []Check) string {
	unknown := ""
	for _, check := range checks {
		switch {
		case check.Result == CheckPassed:
			return "but " + check.Reason
		case check.Result == CheckUnknown && check.Reason != "" && unknown == "":
			unknown = " (" + check.Reason + ")"
		}
	}
	return "no other check confirms it" + unknown
}

// runChecks sets the health checks of each instance that has a problem. Unless they confirm that the instance is broken, its
// members that do not answer become unknown: Quorate's own connection to them may be down.
func (cp *ControlPlane) runChecks() {
	for i, node := range cp.Nodes {
		if node.Instance == "" || len(cp.nodeProblems(node)) == 0 {
			continue
		}

		cp.Nodes[i].Checks = []Check{
			cp.checkEtcd(node),
			checkBalancers(cp.AWS.Targets, node.Spec, node.Instance),
			cp.checkKubelet(node),
			checkAPIServer(cp.Hosts[i].APIServer),
			cp.checkEC2(node, cp.Hosts[i].StatusCheck),
		}
		if !IsConfirmedBroken(cp.Nodes[i].Checks) {
			cp.markSilentMembersUnknown(node)
		}
	}
}

// markSilentMembersUnknown changes the health of the node's members that did not answer from unhealthy to unknown.
func (cp *ControlPlane) markSilentMembersUnknown(node Node) {
	for _, report := range cp.Etcd {
		for i, member := range report.Members {
			isSilent := report.Unresponsive[member.Name] && member.Health == topology.MemberUnhealthy
			if isSilent && node.HostsMember(report.Name, member.Name) {
				report.Members[i].Health = topology.MemberUnknown
				report.Reasons[member.Name] += "; Quorate's own connection to it may be down"
			}
		}
	}
}

// checkEtcd reports the instance as unhealthy if any of its etcd members is down, and as healthy if all of them are healthy.
func (cp ControlPlane) checkEtcd(node Node) Check {
	check := Check{Name: "etcd"}
	healthy := 0
	for _, report := range cp.Etcd {
		for _, member := range report.Members {
			if !node.HostsMember(report.Name, member.Name) {
				continue
			}

			if member.Health == topology.MemberHealthy {
				healthy++
			}
			if member.Health == topology.MemberUnhealthy {
				check.Result = CheckFailed
				check.Reason = fmt.Sprintf("member %s of etcd %s is down", member.Name, report.Name)
			}
		}
	}

	if healthy > 0 && healthy == len(node.Members) {
		check.Result = CheckPassed
		check.Reason = "its etcd members are healthy"
	}
	return check
}

// checkBalancers reports the instance as healthy if any load balancer does, and otherwise as unhealthy if any does.
func checkBalancers(targets actual.Targets, group topology.AutoScalingGroup, instance string) Check {
	check := Check{Name: "load balancer"}
	for _, ref := range actual.BalancersOf(group) {
		switch targets[ref][instance] {
		case actual.TargetHealthy:
			check.Result = CheckPassed
			check.Reason = "it is healthy at " + ref.String()
			return check
		case actual.TargetUnhealthy:
			check.Result = CheckFailed
			check.Reason = "it is unhealthy at " + ref.String()
		case actual.TargetDraining, actual.TargetUnused: // these have no health check result
		}
	}
	return check
}

// checkKubelet reports whether the instance is a Ready node in Kubernetes. The result is unknown if Kubernetes cannot be
// asked.
func (cp ControlPlane) checkKubelet(node Node) Check {
	check := Check{Name: "node"}
	switch {
	case !cp.KubeNodes.HasAccess:
		check.Reason = "there is no access to Kubernetes"
	case cp.KubeError != "":
		check.Reason = condition.Of(condition.KubernetesSilent, "why", cp.KubeError).String()
	case !node.KubeProblem.IsSet():
		check.Result = CheckPassed
		check.Reason = "its node is ready"
	default:
		check.Result = CheckFailed
		check.Reason = node.KubeProblem.String()
	}
	return check
}

// checkAPIServer assesses the API server on an instance. It uses the etcd members beside it, so its result also covers them.
func checkAPIServer(api kube.Readiness) Check {
	switch {
	case api.Ready:
		return Check{Name: "API server", Result: CheckPassed, Reason: "its API server is ready, and uses its members"}
	case api.Known:
		return Check{Name: "API server", Result: CheckFailed, Reason: api.Reason}
	}
	return Check{Name: "API server", Reason: api.Reason}
}

// ec2Check is the name of the check that relies on EC2 alone.
const ec2Check = "EC2"

// checkEC2 fails if an etcd volume exists and is not attached, or if the status checks fail.
func (cp ControlPlane) checkEC2(node Node, status actual.StatusCheck) Check {
	volumesExist := !slices.ContainsFunc(node.Members, func(m Member) bool { return cp.AWS.Volumes[m.Volume].ID == "" })
	if volumesExist && len(node.volumeProblems) > 0 {
		return Check{Name: ec2Check, Result: CheckFailed, Reason: node.volumeProblems[0].String()}
	}
	return checkStatus(status)
}

// checkStatus never reports an instance as healthy, because EC2 knows nothing about the software on it.
func checkStatus(status actual.StatusCheck) Check {
	switch {
	case status.Err != nil:
		return Check{Name: ec2Check, Reason: "its EC2 status checks cannot be read: " + awscall.Explain(status.Err)}
	case status.Impaired:
		return Check{Name: ec2Check, Result: CheckFailed, Reason: "EC2's status checks fail"}
	}
	return Check{Name: ec2Check}
}
