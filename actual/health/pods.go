package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// podStartLimit is how long a system pod may take to be created and scheduled, pull its image and become ready. It is kops's
	// default for --validation-timeout.
	podStartLimit = topology.DefaultReadyWithin
	// observationsToStart is how often a new node must be seen working before it counts as started, because a node is ready
	// before its DaemonSets have pods. It is the default of kops rolling-update --validate-count.
	observationsToStart = 2
)

// checkSystemPods adds a finding for each system pod that exists and fails.
func (a *assessment) checkSystemPods() {
	for _, failure := range a.failures {
		if failure.isOfNode() {
			continue
		}

		finding := systemPodFinding(failure.Pod.Workload, describePod(failure), failure.Remedy)
		finding = a.withCase(finding, condition.Case{About: identifyPod(failure.Pod), Instance: failure.Instance.ID})
		if a.isPodFailureExpected(failure, finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

func systemPodFinding(workload, why, remedy string) condition.Condition {
	return condition.Of(condition.SystemPodFailing, "why", why, "remedy", remedy).WithSubject(subject(workload))
}

// checkWorkloads compares the pods of each critical workload with what its controller wants. A pod that was never created has
// no failure, as under a quota or an admission webhook that is down.
func (a *assessment) checkWorkloads() {
	for _, workload := range a.Workloads {
		pods := a.pods[workload.ID()]
		isUnavailable := pods.ready == 0 && mustStayAvailable(workload)
		if !isUnavailable && pods.live >= pods.wanted {
			continue
		}

		why := fmt.Sprintf("%s %s/%s has %d of %d pods ready", workload.Kind, workload.Namespace, workload.Name, pods.ready, pods.wanted)
		remedy := fmt.Sprintf("kubectl -n %s describe %s %s", workload.Namespace, strings.ToLower(workload.Kind), workload.Name)
		finding := systemPodFinding(workload.ID(), why, remedy)
		if isUnavailable {
			a.addFinding(Degraded, a.withVacancies(finding, pods.wanted, 0))
			continue
		}

		// While nodes keep joining, a DaemonSet always lacks a pod, but never the same one.
		arrived := 0
		if workload.Kind != kube.KindDeployment {
			arrived = pods.created
		}

		finding = a.withVacancies(finding, pods.wanted-pods.live, arrived)
		if a.isWithin(podStartLimit, finding) && !a.wasReported(finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

// mustStayAvailable reports whether nothing excuses the loss of a workload's last pod. Any other Deployment with one replica is
// unavailable during each drain, and a DaemonSet may have only nodes that boot.
func mustStayAvailable(workload kube.Workload) bool {
	if workload.IsDNS {
		return workload.Replicas > 0
	}
	return workload.Kind == kube.KindDeployment && workload.Replicas > 1
}

// identifyPod returns a key for a pod. That of a node's own pod stays the same when the pod is created again.
func identifyPod(pod kube.Pod) string {
	if pod.PerNode && pod.Node != "" {
		return pod.Workload + " on " + pod.Node
	}
	return pod.Name
}

func describePod(failure Failure) string {
	if failure.Pod.IsCrashing() {
		return fmt.Sprintf("system pod %s on %s keeps crashing (%s)", failure.Pod.Name, failure.Pod.Node, failure.Pod.State)
	}
	return "system " + failure.Summary.Whole
}

// isPodFailureExpected reports whether a system pod's failure is expected to be temporary: its node is starting or leaving, or the pod
// is new and within [podStartLimit], or the longer limit of its node's group.
func (a *assessment) isPodFailureExpected(failure Failure, finding condition.Condition) bool {
	pod := failure.Pod
	switch {
	case a.isLeaving(failure.Instance, finding):
		return true
	case pod.IsCrashing():
		return pod.PerNode && a.mayCrashWhileStarting(failure.Instance)
	case pod.PerNode && a.isRecentlyLaunched(failure.Instance):
		return true
	case pod.PerNode && pod.Created.IsZero():
		return false // a static pod that is missing
	}

	start := cmp.Or(pod.Created, finding.Since)
	age := a.At.Sub(start)
	limit := max(podStartLimit, a.Rolling[failure.Instance.Group].RecoveryLimit())
	return age < limit && (a.Intent.Changing || a.pods[pod.Workload].ready > 0)
}

// mayCrashWhileStarting reports whether the node's own pods may crash, as they do until its network or a driver is there. They
// may if the node has not started yet, and another node of its role works.
func (a *assessment) mayCrashWhileStarting(instance topology.Instance) bool {
	if !a.isRecentlyLaunched(instance) || a.previous.workingCounts[instance.ID] >= observationsToStart {
		return false
	}
	return len(a.working[instance.Role]) > 0
}

// listWorkingNodes returns the instances whose node is ready, and has no failing static pod or critical pod of a DaemonSet.
func (a *assessment) listWorkingNodes() map[topology.Role][]topology.Instance {
	failing := map[string]bool{}
	for _, failure := range a.failures {
		if failure.isOfNode() || failure.Pod.PerNode {
			failing[failure.Instance.ID] = true
		}
	}

	working := map[topology.Role][]topology.Instance{}
	for id, instance := range a.members {
		if !failing[id] {
			working[instance.Role] = append(working[instance.Role], instance)
		}
	}
	return working
}

// countWorking adds this observation to the previous report's workingCounts.
func (a *assessment) countWorking() map[string]int {
	counts := map[string]int{}
	for _, instance := range a.Instances {
		if a.isRecentlyLaunched(instance) {
			counts[instance.ID] = a.previous.workingCounts[instance.ID]
		}
	}

	for _, instances := range a.working {
		for _, instance := range instances {
			if a.isRecentlyLaunched(instance) {
				counts[instance.ID]++
			}
		}
	}
	return counts
}
