package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Evictions decides which workers may be drained now, and which of their pods may leave.
type Evictions struct {
	*assessment
	removals *Removals
	// claimed has the IDs of the instances that this reconcile begins to drain.
	claimed map[string]bool
}

// ClaimBudget takes the cluster's disruption budget for the drain of a worker, or returns what that waits for. Whatever the
// reason for a removal, Ready nodes of only quorate.dev/parallel-groups groups are drained at once. Without that annotation, those that
// share the cluster's pace count as one.
func (s *State) ClaimBudget(id string) condition.Condition {
	e := s.Evictions
	if !e.node(id).Ready {
		return condition.Condition{}
	}

	if e.in.Kubernetes.OnlySystemPods {
		return e.CheckPodsKnown()
	}

	limit := 0
	for _, group := range e.plan.groups {
		limit = max(limit, group.Parallel)
	}

	isAwaited := e.holdsUpRemoval(id)
	busy := map[topology.Ref]bool{}
	for other, instance := range e.instances {
		// An empty node no longer counts, unless it has no successor. Its pods may then have to return to it, or wait for this drain.
		counts := e.runsPods(other) || (e.in.Dispositions[other] == groupstatus.Remove && !isAwaited)
		drainsReadyWorker := instance.Role == topology.Worker && e.node(other).Ready && e.isDraining(other) && counts
		if e.claimed[other] || drainsReadyWorker {
			busy[instance.Owner()] = true
		}
	}

	own := e.instances[id].Owner()
	if _, isShared := s.shares[own]; isShared && limit == 0 {
		maps.DeleteFunc(busy, func(group topology.Ref, _ bool) bool { return s.shares[group].remove.Group != nil })
	}

	if len(busy) >= max(1, limit) && !busy[own] {
		var names []string
		for _, group := range slices.SortedFunc(maps.Keys(busy), topology.CompareRefs) {
			names = append(names, group.Name)
		}
		return condition.Of(condition.OtherGroupDrains, "groups", printable.JoinFirst(names, 2, ", "))
	}

	e.claimed[id] = true
	return condition.Condition{}
}

// ClaimPods is [eviction.Ledger.Claim] for the drain of a worker.
func (e *Evictions) ClaimPods(id string) kube.KeptPods {
	if e.removals.acceptsPendingPods() {
		return kube.KeptPods{}
	}
	return e.ledger.Claim(e.describeDrain(id))
}

func (e *Evictions) describeDrain(id string) eviction.Request {
	return eviction.Request{
		Node:      e.node(id).Name,
		IsRemoval: e.record.Removal.Drains[id] != nil,
		IsYetToFix: func(node eviction.Node) bool {
			return e.subjects[id].isFromEarlierCommit && e.subjects[node.Instance].isFromEarlierCommit && node.Draining.IsZero()
		},
		CannotWait: func(pod kube.Pod) bool { return e.needsReplacementNode(pod, e.instances[id]) },
	}
}

// CheckOtherReplicas returns a condition if the drain of an instance must keep a pod of a workload whose other pods fail on their
// nodes.
func (e *Evictions) CheckOtherReplicas(id string) condition.Condition {
	if e.removals.acceptsPendingPods() {
		return condition.Condition{}
	}
	return e.ExplainKept(id, e.ledger.ListHeldBack(e.describeDrain(id)))
}

// ExplainKept returns why the workloads of the pods that the drain of an instance keeps have not recovered, or zero.
func (e *Evictions) ExplainKept(id string, kept []string) condition.Condition {
	if _, isStranded := e.removals.stranded[id]; isStranded && len(kept) > 0 {
		return e.removals.CheckEvictedPods(id)
	}

	var waits []condition.Condition
	for _, pod := range e.ledger.PodsOn(e.node(id).Name) {
		if evicted := e.subjects[evictedPrefix+pod.Workload]; evicted.isFailing && slices.Contains(kept, pod.Name) {
			waits = append(waits, evicted.describe())
		}
	}
	return condition.First(sortByUrgency(waits)...)
}

// NeedsFixFirst reports whether a later commit replaces the nodes that were to take the pods of an instance. Those must go first.
func (e *Evictions) NeedsFixFirst(id string) bool {
	return !e.subjects[id].isFromEarlierCommit && e.subjects.has(func(s subject) bool { return s.isFromEarlierCommit })
}

// needsReplacementNode reports whether the pod's workload waits for room that only the termination of the instance can bring.
func (e *Evictions) needsReplacementNode(pod kube.Pod, instance topology.Instance) bool {
	group := e.findGroup(cmp.Or(instance.Group, instance.Pool))
	isReplacedOnlyOnceGone := !group.Ref.IsZero() && !group.GrowsForPods
	if !isReplacedOnlyOnceGone || e.in.Dispositions[instance.ID] == groupstatus.Remove || !e.ledger.HasUnscheduledPod(pod.Workload) {
		return false
	}

	// Another node helps only if a node of the new template accepts the pod, or if there is no such node yet to go by.
	hasNewNode := false
	for _, other := range topology.ActiveInstances(group.Ref, e.in.Instances) {
		node := e.node(other.ID)
		if !instance.Pool.IsZero() && !node.Ready && e.subjects[other.ID].isBootingWorker() {
			return false // Karpenter has filled the pool with a node for the pending pod
		}
		if node.Ready && other.Template == group.Template {
			if pod.Placement.RejectionReason(node.InZone(instance.Zone)) == "" {
				return true
			}
			hasNewNode = true
		}
	}
	return !hasNewNode
}

// describeWait says what the rollout and its removals expect of an evicted workload.
func (e *Evictions) describeWait(workload string) eviction.Wait {
	wait := eviction.Wait{IsWatched: e.subjects[evictedPrefix+workload].watch != nil}
	for _, drain := range e.record.Removal.Drains {
		wait.IsRemoved = wait.IsRemoved || slices.Contains(drain.Workloads, workload)
	}
	return wait
}

// openLedger compares the record of the evicted workloads with the observation.
func openLedger(v *view, record *Record) *eviction.Ledger {
	seen := eviction.Observation{
		At:           v.in.At,
		Nodes:        map[string]eviction.Node{},
		Ignored:      v.plan.ignored,
		Best:         v.in.Watch.Best,
		Revisions:    v.in.Watch.Revisions,
		IsIncomplete: !record.Active || record.Baseline.Rebuilt,
	}
	if !v.in.Kubernetes.OnlySystemPods {
		seen.Pods = v.in.Kubernetes.Pods
		seen.Replicas = v.in.Kubernetes.Replicas
	}

	for id, node := range v.nodes() {
		seen.Nodes[node.Name] = eviction.Node{Node: node, IsNew: !record.Baseline.Instances[id], Limit: v.groupOf(id).Limit}
	}
	return new(eviction.Open(record.Workloads, seen))
}

func newShortfall(workload string, failure health.Failure) Problem {
	problem := newProblem(failure)
	problem.IgnoreAs = workload
	problem.Node = false
	problem.OnSchedule = failure.Pod.Starting
	return problem
}

// advanceLedger restarts the time limits of the workloads of which one more pod has moved.
func (r *Record) advanceLedger(v *view, ledger *eviction.Ledger) {
	hasSurplus := slices.Contains(slices.Collect(maps.Values(v.in.Dispositions)), groupstatus.Remove)
	hasSurge := slices.ContainsFunc(v.plan.groups, func(group trackedGroup) bool {
		members := slices.DeleteFunc(v.in.InstancesOf(group.Ref), topology.Instance.IsGone)
		return group.Ref.Kind == topology.KindAutoScalingGroup && len(members) > group.Desired
	})
	moved := ledger.Advance(hasSurplus || hasSurge)

	for id, hasMoved := range moved {
		if watch := r.Watches[evictedPrefix+id]; watch != nil && hasMoved {
			watch.Since = v.in.At
		}
	}
	for _, drain := range r.Removal.Drains {
		if slices.ContainsFunc(drain.Workloads, func(id string) bool { return moved[id] }) {
			drain.FailingSince = time.Time{}
		}
	}
}
