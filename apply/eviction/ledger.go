// Package eviction keeps the ledger of the workloads that drains have evicted: how many pods each must get back, which of its pods the
// drains answer for, and how many more may leave now. Rollouts, rollbacks and scale-downs all read it.
//
// The package does no I/O. See docs/concepts/rolling-updates.md#health-checks.
//
// An entry has two times and no pod names. Both are taken from the newest pod, so no clocks are compared. A pod that an
// autoscaler or a deployment creates during a drain therefore counts as a successor, and without the ledger every failing pod
// does.
package eviction

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
)

// An Entry is what the ledger knows of one workload. It is stored as JSON.
type Entry struct {
	// Baseline is how many pods worked before the rollout, if that was fewer than the workload wanted. It rises as pods recover, up
	// to Room, which is how many did not wait for a node.
	Baseline *int `json:"baseline,omitempty"`
	Room     int  `json:"room,omitempty"`
	// WaveSize is the most pods that one node had, when the rollout first saw the workload with several.
	WaveSize int `json:"waveSize,omitempty"`

	// Ready is how many ready pods it must get back from the rollout. Moving is set until it has recovered from the latest drain.
	Ready  int  `json:"ready,omitempty"`
	Moving bool `json:"moving,omitempty"`
	// ReadyAtRemoval is the same number for a scale-down or a rollback. Those may be what brings back the pods that the rollout has
	// lost, so they answer only for their own. It outlasts an abandoned drain, so that the next does not take fewer pods for normal.
	ReadyAtRemoval int `json:"readyAtRemoval,omitempty"`

	// Kubernetes does not record which pod has taken the place of which, so successors are told by their creation times. None is older
	// than From. Those that are older than ReadyBefore have been ready.
	From        time.Time `json:"from,omitzero"`
	ReadyBefore time.Time `json:"readyBefore,omitzero"`

	// Moved is the most ready pods that it has had outside the nodes that are draining.
	Moved int `json:"moved,omitempty"`
}

// IsAwaited reports whether the workload has yet to recover from a drain, whatever the reason for that.
func (e Entry) IsAwaited() bool { return e.Moving || e.ReadyAtRemoval > 0 }

// Entries is keyed by NAMESPACE/KIND/NAME.
type Entries map[string]Entry

// Has reports whether any entry matches.
func (all Entries) Has(matches func(Entry) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(all)), matches)
}

// A Node is a node with what the ledger must know of its instance.
type Node struct {
	kube.Node
	// IsNew is set if it was launched during the rollout.
	IsNew bool
	// Limit is quorate.dev/ready-within of its group.
	Limit time.Duration
}

// An Observation is what one reconcile has seen of the workloads.
type Observation struct {
	At       time.Time
	Pods     []kube.Pod
	Replicas map[string]int
	// Nodes is keyed by name.
	Nodes map[string]Node
	// Ignored has the subjects that quorate.dev/ignore-health lists.
	Ignored []string
	// Best has the most ready pods that each workload has had, also before this rollout, if the watch knows that.
	Best map[string]int
	// Revisions has those that each workload had when it was evicted, if the watch knows that.
	Revisions map[string][]string
	// IsIncomplete is set if the entries may lack earlier drains.
	IsIncomplete bool
}

// A Ledger compares the entries with one observation. It is not safe for concurrent use. The zero value has no pods.
type Ledger struct {
	Observation
	Workloads health.Workloads

	entries    Entries
	podsByNode map[string][]*kube.Pod
	// newestPod is the latest creation time of any pod. It stands for now, by the clock of the API server.
	newestPod time.Time
	// evicting has the names of the pods that this reconcile evicts.
	evicting map[string]bool
}

// Open returns a ledger that updates entries in place. They must not be nil.
func Open(entries Entries, seen Observation) Ledger {
	l := Ledger{
		Observation: seen,
		Workloads:   health.IndexWorkloads(seen.Pods, seen.Replicas),
		entries:     entries,
		podsByNode:  map[string][]*kube.Pod{},
		evicting:    map[string]bool{},
	}

	for i, pod := range seen.Pods {
		if pod.Movable && pod.Node != "" {
			l.podsByNode[pod.Node] = append(l.podsByNode[pod.Node], &seen.Pods[i])
		}
		if pod.Created.After(l.newestPod) {
			l.newestPod = pod.Created
		}
	}
	return l
}

// PodsOn returns the movable pods of the node with this name.
func (l *Ledger) PodsOn(node string) []*kube.Pod { return l.podsByNode[node] }

// WorkloadsOn returns the workloads that have a movable pod on a matching node.
func (l *Ledger) WorkloadsOn(matches func(kube.Node) bool) map[string]bool {
	workloads := map[string]bool{}
	for name, node := range l.Nodes {
		if !matches(node.Node) {
			continue
		}
		for _, pod := range l.podsByNode[name] {
			workloads[pod.Workload] = true
		}
	}
	return workloads
}

func (l *Ledger) isIgnored(id string) bool { return slices.Contains(l.Ignored, id) }

// TakeBaseline records the workloads that lack pods before the rollout. A large cluster always has some that are only starting.
func (l *Ledger) TakeBaseline() {
	for id, pods := range l.Workloads {
		hasPods := len(pods.Ready)+len(pods.Failing)+pods.Terminating > 0
		working := len(pods.Ready) + countStarting(pods.Failing)

		if entry := l.entries[id]; hasPods && working < pods.Wanted {
			entry.Baseline, entry.Room = &working, pods.Wanted
			for _, pod := range pods.Failing {
				if pod.Node == "" {
					entry.Room--
				}
			}
			l.entries[id] = entry
		}
	}
}

// RecordDrain records that the rollout is about to evict pods of a workload. While drains overlap, a large workload is never
// complete, so each gives it a new time limit if it is on schedule.
func (l *Ledger) RecordDrain(id string, isOnSchedule bool) {
	ready := l.CountToRecover(id, l.countOwed(id, l.entries[id].Ready))

	entry := l.expectSuccessors(id)
	entry.Ready = ready
	entry.Moving = true
	if isOnSchedule {
		entry.Moved = 0
	}
	l.entries[id] = entry
}

// RecordRemoval is RecordDrain for a scale-down or a rollback, from which the workload must get back this many ready pods.
func (l *Ledger) RecordRemoval(id string, ready int) {
	entry := l.expectSuccessors(id)
	entry.ReadyAtRemoval = max(entry.ReadyAtRemoval, ready)
	entry.Moved = 0
	l.entries[id] = entry
}

// CountToRecover returns how many ready pods a workload must get back if it is evicted now: those that it has, and those that
// earlier drains owe it. Pods that only found room on the extra nodes of the rollout do not count.
//
// Say a Deployment wants 10 pods, of which only 8 fitted before the rollout. The surge makes room for all 10, and takes it away again
// at the end. If the drains owed it 10, the rollout would then halt for 2 pods that were pending before it began.
func (l *Ledger) CountToRecover(id string, owed int) int {
	ready := len(l.Workloads[id].Ready) + owed
	if before := l.entries[id].Baseline; before != nil {
		return min(*before, ready)
	}
	return ready
}

// Advance updates the entries of a rollout with the observation. It returns the workloads of which one more pod has moved. In waves, or
// under a disruption budget, a workload is short of pods for as long as the drain lasts, so that restarts its time limits.
func (l *Ledger) Advance(hasExtraNodes bool) (moved map[string]bool) {
	moved = map[string]bool{}
	for id, pods := range l.Workloads {
		entry := l.entries[id]

		entry = l.raiseBaseline(entry, pods, hasExtraNodes)
		if entry.WaveSize == 0 && len(pods.Ready) > 1 {
			entry.WaveSize = countMostPerNode(pods)
		}

		if entry.Moving || entry.ReadyAtRemoval > 0 {
			count := l.countMoved(pods)
			moved[id] = count > entry.Moved
			entry.Moved = max(entry.Moved, count)
			entry.ReadyBefore = l.findOldestAwaited(id)
		}
		l.entries[id] = entry
	}
	return moved
}

// raiseBaseline ends the excuse of the pods that have recovered.
//
// Say that a member of a StatefulSet restarts just when the commit arrives, and is ready a moment later. If the drains still owed the
// set two pods of three, they would evict a second member while the first is starting.
func (l *Ledger) raiseBaseline(entry Entry, pods health.Workload, hasExtraNodes bool) Entry {
	if entry.Baseline == nil {
		return entry
	}

	// The successor of a pod in a crash loop has no restarts yet, and may be ready for a moment.
	lasting := 0
	for _, pod := range pods.Ready {
		isNewSuccessor := !entry.From.IsZero() && pod.Created.After(entry.From) && l.At.Sub(pod.Created) < kube.StartupTime
		if !pod.IsCrashing() && !isNewSuccessor {
			lasting++
		}
	}
	entry.Baseline = new(max(*entry.Baseline, min(lasting, entry.Room)))

	isComplete := len(pods.Ready) >= pods.Wanted && !slices.ContainsFunc(pods.Ready, kube.Pod.IsCrashing)
	if pods.Wanted > 0 && isComplete && (!hasExtraNodes || *entry.Baseline >= pods.Wanted) {
		entry.Baseline, entry.Room = nil, 0
	}
	return entry
}

// countMoved counts the ready pods of a workload outside the nodes that are draining. A node whose drain is postponed still has
// the pods that it had, so they have not moved.
func (l *Ledger) countMoved(pods health.Workload) (count int) {
	for _, pod := range pods.Ready {
		if node := l.Nodes[pod.Node]; node.Draining.IsZero() && !node.DrainPostponed {
			count++
		}
	}
	return count
}

// A Wait is what a rollout and its removals still expect of a workload.
type Wait struct {
	// IsWatched is set while the rollout validates it, and IsRemoved while a removal has a drain with its pods.
	IsWatched, IsRemoved bool
}

// CloseRecovered closes the entries of the workloads that have recovered.
func (l *Ledger) CloseRecovered(waitFor func(id string) Wait) {
	draining := l.WorkloadsOn(func(node kube.Node) bool { return !node.Draining.IsZero() })

	for id, entry := range l.entries {
		if !entry.IsAwaited() {
			continue
		}

		wait := waitFor(id)
		entry.Moving = entry.Moving && (wait.IsWatched || draining[id])
		if !wait.IsRemoved && !l.IsShort(id, entry.ReadyAtRemoval) {
			entry.ReadyAtRemoval = 0
		}

		if !entry.IsAwaited() {
			entry.Moved = 0
		}
		l.entries[id] = entry
	}

	maps.DeleteFunc(l.entries, func(_ string, entry Entry) bool { return entry == Entry{} })
}
