package eviction

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// FindShortfall returns a failure if a workload that had this many ready pods lacks some that the drains answer for, unless it is ignored.
func (l *Ledger) FindShortfall(id string, before int) (_ health.Failure, isShort bool) {
	if l.isIgnored(id) || l.countOwed(id, before) == 0 {
		return health.Failure{}, false
	}

	// The failure is described as if the workload had no other failing pods.
	pods := l.Workloads[id]
	failing := l.ListFailingSuccessors(id)
	if len(failing) == 0 {
		pods.Wanted -= len(pods.Failing)
	}
	pods.Failing = failing
	return pods.FindShortfall(id, before)
}

// IsShort reports whether [Ledger.FindShortfall] finds one.
func (l *Ledger) IsShort(id string, before int) bool {
	_, isShort := l.FindShortfall(id, before)
	return isShort
}

// ReopenFailing returns the failure of each workload that has not recovered from the rollout's drains. One that has failed again is
// moving once more.
func (l *Ledger) ReopenFailing() map[string]health.Failure {
	failures := map[string]health.Failure{}
	for id, entry := range l.entries {
		if entry.IsAwaited() && !entry.Moving {
			continue // a removal has evicted it since, and answers for it
		}

		failure, isShort := l.FindShortfall(id, entry.Ready)
		hasOnlyFlapped := failure.Pod.Starting && !entry.Moving
		if isShort && !hasOnlyFlapped {
			failures[id] = failure
			entry.Moving = true
			l.entries[id] = entry
		}
	}
	return failures
}

// ListUnrelatedFailures describes the failing pods of evicted workloads that no drain answers for, sorted.
func (l *Ledger) ListUnrelatedFailures() (unrelated []string) {
	for id, entry := range l.entries {
		if entry.Ready == 0 || entry.Baseline != nil {
			continue
		}

		successors := l.ListFailingSuccessors(id)
		for _, pod := range l.Workloads[id].Failing {
			isSuccessor := slices.ContainsFunc(successors, func(other kube.Pod) bool { return other.Name == pod.Name })
			if !isSuccessor && !pod.Starting {
				unrelated = append(unrelated, health.PodFailure(pod, topology.Instance{}).Summary.Short)
			}
		}
	}

	slices.Sort(unrelated)
	return unrelated
}

// expectSuccessors returns an entry by which the drains answer for the pods that a workload gets from now on.
func (l *Ledger) expectSuccessors(id string) Entry {
	entry := l.entries[id]
	if !entry.IsAwaited() {
		entry.From = cmp.Or(entry.From, l.newestPod)
		entry.ReadyBefore = l.newestPod
	}
	return entry
}

// findOldestAwaited returns the creation time of the oldest pod that a drain still waits for.
func (l *Ledger) findOldestAwaited(id string) time.Time {
	oldest := l.newestPod
	for _, pod := range l.ListFailingSuccessors(id) {
		if !pod.Created.Before(l.entries[id].ReadyBefore) && pod.Created.Before(oldest) {
			oldest = pod.Created
		}
	}
	return oldest
}

// ListFailingSuccessors returns the failing pods of a workload that the drains answer for. Any cluster has others.
func (l *Ledger) ListFailingSuccessors(id string) []kube.Pod {
	entry := l.entries[id]

	var awaited, relapsed []kube.Pod
	for _, pod := range l.Workloads[id].Failing {
		hasBeenReady := pod.Created.Before(entry.ReadyBefore)
		switch {
		case pod.Created.Before(entry.From):
			continue // it was never evicted
		case l.isOfUnprovenRevision(pod):
			continue // its owners are deploying it
		case !hasBeenReady && entry.IsAwaited():
			awaited = append(awaited, pod)
		case !pod.Created.After(entry.ReadyBefore) && l.Nodes[pod.Node].Ready:
			relapsed = append(relapsed, pod)
		}
	}

	if l.areRelapsesIsolated(id, relapsed) {
		return awaited
	}
	return slices.Concat(awaited, relapsed)
}

// isOfUnprovenRevision reports whether a pod has a revision that its workload was not evicted with, or does not run on now. A successor
// has the revision of a pod that ran.
func (l *Ledger) isOfUnprovenRevision(pod kube.Pod) bool {
	if evicted := l.Revisions[pod.Workload]; len(evicted) > 0 && !slices.Contains(evicted, pod.Revision) {
		return true
	}

	ready := l.Workloads[pod.Workload].Ready
	return len(ready) > 0 && !slices.ContainsFunc(ready, func(other kube.Pod) bool { return other.Revision == pod.Revision })
}

// podsPerIsolatedFailure is the number of lasting successors among which one may fail.
const podsPerIsolatedFailure = 20

// areRelapsesIsolated reports whether the successors that have failed after they were ready say nothing about the new nodes. They
// must be few, and another successor must show that the workload lasts there.
func (l *Ledger) areRelapsesIsolated(id string, relapsed []kube.Pod) bool {
	if len(relapsed) == 0 {
		return true
	}

	lasting := 0
	for _, pod := range l.Workloads[id].Ready {
		node := l.Nodes[pod.Node]

		// Half of the time limit lets a younger pod clear the workload before the rollout halts.
		hasOutlived := relapsed[0].Created.Sub(pod.Created) >= kube.StartupTime
		hasLasted := hasOutlived || l.At.Sub(pod.Created) >= node.Limit/2
		if node.IsNew && hasLasted {
			lasting++
		}
	}
	return lasting > 0 && len(relapsed) <= max(1, lasting/podsPerIsolatedFailure)
}

// countOwed returns how many ready pods the drains owe a workload that had this many before them.
func (l *Ledger) countOwed(id string, before int) int {
	pods := l.Workloads[id]
	missing := min(before, pods.Wanted) - len(pods.Ready)
	if missing <= 0 {
		return 0
	}

	owed := len(l.ListFailingSuccessors(id))
	if l.entries[id].IsAwaited() {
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
