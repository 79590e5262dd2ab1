package rollout

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Successors says which pods of a workload have taken the place of evicted ones. Kubernetes does not record that, so they are told by
// their creation times. With the zero value, every pod is one.
type Successors struct {
	// From is when the rollout first evicted the workload. No older pod is a successor.
	From time.Time `json:"from,omitzero"`
	// ReadyBefore separates the successors that have been ready from those that a drain still waits for.
	ReadyBefore time.Time `json:"readyBefore,omitzero"`
}

// isAwaited reports whether a workload has yet to recover from a drain, whatever the reason for that.
func (t *Tracker) isAwaited(id string) bool {
	_, isRemoved := t.Record.Removal.Ready[id]
	_, isUnrecovered := t.Record.Unrecovered[id]
	return t.Record.Moving[id] || isRemoved || isUnrecovered
}

// expectSuccessors makes the drains answer for the pods that a workload gets from now on.
func (t *Tracker) expectSuccessors(id string) {
	if t.isAwaited(id) {
		return
	}

	successors, wasEvicted := t.Record.Successors[id]
	if !wasEvicted {
		successors.From = t.newestPod
	}
	successors.ReadyBefore = t.newestPod
	t.Record.Successors[id] = successors
}

// updateSuccessors advances [Successors.ReadyBefore] to the oldest pod that a drain still waits for.
func (t *Tracker) updateSuccessors() {
	for id, successors := range t.Record.Successors {
		if !t.isAwaited(id) {
			continue
		}

		oldest := t.newestPod
		for _, pod := range t.listFailingSuccessors(id) {
			if !pod.Created.Before(successors.ReadyBefore) && pod.Created.Before(oldest) {
				oldest = pod.Created
			}
		}

		successors.ReadyBefore = oldest
		t.Record.Successors[id] = successors
	}
}

// listFailingSuccessors returns the failing pods of a workload that the drains answer for. Any cluster has others.
func (t *Tracker) listFailingSuccessors(id string) []kube.Pod {
	successors := t.Record.Successors[id]

	var awaited, relapsed []kube.Pod
	for _, pod := range t.workloads[id].Failing {
		hasBeenReady := pod.Created.Before(successors.ReadyBefore)
		switch {
		case pod.Created.Before(successors.From):
			continue // it was never evicted
		case t.isOfUnprovenRevision(pod):
			continue // its owners are deploying it
		case !hasBeenReady && t.isAwaited(id):
			awaited = append(awaited, pod)
		case !pod.Created.After(successors.ReadyBefore) && t.nodesByName[pod.Node].Ready:
			relapsed = append(relapsed, pod)
		}
	}

	if t.areRelapsesIsolated(id, relapsed) {
		return awaited
	}
	return slices.Concat(awaited, relapsed)
}

// findStrayFailures fills in t.strays.
func (t *Tracker) findStrayFailures() {
	for id := range t.Record.Evicted {
		if _, wasShort := t.Record.Baseline.Ready[id]; wasShort {
			continue
		}

		successors := t.listFailingSuccessors(id)
		for _, pod := range t.workloads[id].Failing {
			isSuccessor := slices.ContainsFunc(successors, func(other kube.Pod) bool { return other.Name == pod.Name })
			if !isSuccessor && !pod.Starting {
				t.strays = append(t.strays, health.PodFailure(pod, topology.Instance{}).Summary.Short)
			}
		}
	}
	slices.Sort(t.strays)
}

// DescribeStrays names the failing pods that the rollout does not wait for, or returns "".
func (t *Tracker) DescribeStrays() string {
	if len(t.strays) == 0 {
		return ""
	}
	return "failing, but not because of a drain: " + printable.JoinFirst(t.strays, 1, ", ")
}

// isOfUnprovenRevision reports whether a Deployment runs only on pods of other revisions. A successor has the revision of a pod that ran.
func (t *Tracker) isOfUnprovenRevision(pod kube.Pod) bool {
	ready := t.workloads[pod.Workload].Ready
	return len(ready) > 0 && !slices.ContainsFunc(ready, func(other kube.Pod) bool { return other.Revision == pod.Revision })
}

// areRelapsesIsolated reports whether the successors that have failed after they were ready say nothing about the new nodes. They
// must be as few as isolated failures of workers, and another successor must show that the workload lasts there.
func (t *Tracker) areRelapsesIsolated(id string, relapsed []kube.Pod) bool {
	if len(relapsed) == 0 {
		return true
	}

	lasting := 0
	for _, pod := range t.workloads[id].Ready {
		instance := t.instances[t.nodesByName[pod.Node].Instance]
		isOnNewNode := !t.Record.Baseline.Instances[instance.ID]

		// Half of the time limit lets a younger pod clear the workload before the rollout halts.
		hasOutlived := relapsed[0].Created.Sub(pod.Created) >= kube.StartupTime
		hasLasted := hasOutlived || t.in.At.Sub(pod.Created) >= t.groupOf(instance).Limit/2
		if isOnNewNode && hasLasted {
			lasting++
		}
	}
	return lasting > 0 && len(relapsed) <= max(1, lasting/workersPerIsolatedFailure)
}

// countOwed returns how many ready pods the drains owe a workload that had this many before them.
func (t *Tracker) countOwed(id string, before int) int {
	pods := t.workloads[id]
	missing := min(before, pods.Wanted) - len(pods.Ready)
	if missing <= 0 {
		return 0
	}

	owed := len(t.listFailingSuccessors(id))
	if t.isAwaited(id) {
		owed += max(0, pods.Wanted-len(pods.Ready)-len(pods.Failing)) // they have not been created
	}
	return min(missing, owed)
}

func countStarting(pods []kube.Pod) (count int) {
	for _, pod := range pods {
		if pod.Starting {
			count++
		}
	}
	return count
}
