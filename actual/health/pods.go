package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

const (
	// podStartLimit is how long a system pod may take to be created and scheduled, pull its image and become ready. It is kops's
	// default for --validation-timeout.
	podStartLimit = topology.DefaultReadyWithin
	// observationsToStart is how often a new node must be seen working before it counts as started, because a node is ready
	// before its DaemonSets have pods. It is the default of kops rolling-update --validate-count.
	observationsToStart = 2
)

// checkSystemPods adds a finding for each workload with a system pod that exists and fails.
func (a *assessment) checkSystemPods() {
	for _, failure := range a.failures {
		if failure.isOfNode() {
			continue
		}

		finding := systemPodFinding(failure.Pod.Workload, describePod(failure), failure.Remedy)
		if a.isPodExcused(failure, finding) {
			a.addPendingWorkload(finding)
		} else {
			a.addFailingWorkload(finding)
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
		ready := a.countReadyPods(workload.ID())
		why := fmt.Sprintf("%s %s/%s has %d of %d pods ready", workload.Kind, workload.Namespace, workload.Name, ready, workload.Replicas)
		remedy := fmt.Sprintf("kubectl -n %s describe %s %s", workload.Namespace, strings.ToLower(workload.Kind), workload.Name)
		finding := systemPodFinding(workload.ID(), why, remedy)

		lacksPods := a.countLivePods(workload.ID()) < workload.Replicas
		mayBeStarting := a.isWithin(podStartLimit, finding) && !a.wasReported(finding)
		switch {
		case ready == 0 && mustStayAvailable(workload):
			a.addFailingWorkload(finding)
		case lacksPods && mayBeStarting:
			a.addPendingWorkload(finding)
		case lacksPods:
			a.addFailingWorkload(finding)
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

// addFailingWorkload adds a finding, unless its workload already has one. It replaces a pending finding of that workload.
func (a *assessment) addFailingWorkload(finding condition.Condition) {
	if slices.ContainsFunc(a.findings[Degraded], finding.IsSame) {
		return
	}

	a.pending = slices.DeleteFunc(a.pending, finding.IsSame)
	a.addFinding(Degraded, finding)
}

// addPendingWorkload adds a pending finding, unless its workload already has a finding of either kind.
func (a *assessment) addPendingWorkload(finding condition.Condition) {
	isFailing := slices.ContainsFunc(a.findings[Degraded], finding.IsSame)
	isPending := slices.ContainsFunc(a.pending, finding.IsSame)
	if !isFailing && !isPending {
		a.addPending(finding)
	}
}

func describePod(failure Failure) string {
	if failure.Pod.IsCrashing() {
		return fmt.Sprintf("system pod %s on %s keeps crashing (%s)", failure.Pod.Name, failure.Pod.Node, failure.Pod.State)
	}
	return "system " + failure.Summary.Whole
}

// isPodExcused reports whether a system pod's failure is expected to be temporary: its node is starting or leaving, or the pod
// is new and within [podStartLimit], or the longer limit of its node's group.
func (a *assessment) isPodExcused(failure Failure, finding condition.Condition) bool {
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

	start := cmp.Or(pod.Created, a.withSince(finding).Since)
	age := a.At.Sub(start)
	limit := max(podStartLimit, a.Rolling[failure.Instance.Group].RecoveryLimit())
	return age < limit && (a.Intent.Changing || a.countReadyPods(pod.Workload) > 0)
}

// mayCrashWhileStarting reports whether the node's own pods may crash, as they do until its network or a driver is there. They
// may if the node has not started yet, and another node of its role works.
func (a *assessment) mayCrashWhileStarting(instance topology.Instance) bool {
	if !a.isRecentlyLaunched(instance) || a.previous.workingCounts[instance.ID] >= observationsToStart {
		return false
	}
	return slices.ContainsFunc(a.working, func(other topology.Instance) bool { return other.Role == instance.Role })
}

// listWorkingNodes returns the instances whose node is ready, and has no failing static pod or critical pod of a DaemonSet.
func (a *assessment) listWorkingNodes() []topology.Instance {
	failing := map[string]bool{}
	for _, failure := range a.failures {
		if failure.isOfNode() || failure.Pod.PerNode {
			failing[failure.Instance.ID] = true
		}
	}
	return slices.DeleteFunc(a.Members(), func(instance topology.Instance) bool { return failing[instance.ID] })
}

// countWorking adds this observation to the previous report's workingCounts.
func (a *assessment) countWorking() map[string]int {
	counts := map[string]int{}
	for _, instance := range a.Instances {
		if a.isRecentlyLaunched(instance) {
			counts[instance.ID] = a.previous.workingCounts[instance.ID]
		}
	}

	for _, instance := range a.working {
		if a.isRecentlyLaunched(instance) {
			counts[instance.ID]++
		}
	}
	return counts
}

// countReadyPods counts the ready pods of a workload on ready nodes. A pod stays ready for a while after its node has failed.
func (a *assessment) countReadyPods(workload string) (count int) {
	isReady := map[string]bool{}
	for _, node := range a.Nodes {
		isReady[node.Name] = node.Ready
	}

	for _, pod := range a.Pods {
		if pod.Workload == workload && pod.Ready && isReady[pod.Node] {
			count++
		}
	}
	return count
}

// countLivePods counts the pods of a workload that have neither ended nor are terminating.
func (a *assessment) countLivePods(workload string) (count int) {
	for _, pod := range a.Pods {
		if pod.Workload == workload && (pod.Ready || pod.Problem != "") {
			count++
		}
	}
	return count
}
