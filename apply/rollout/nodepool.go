package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// drainNodePool removes the old instances of one of Karpenter's groups. Karpenter launches whatever their pods need.
func drainNodePool(in Input, tracker *Tracker, change diff.Change) action.Decision {
	pool, _ := change.Have.(topology.NodePool)
	decision := action.Do(action.ReturnToService{}).ThenWait(in.workerHold())

	// Until Karpenter has its new addon, it would launch the next node from the old one, or into a pool that is being deleted.
	if writesKarpenterAddon(in.Plan) {
		return decision.ThenWait(condition.Of(condition.LeftToNext, "why", "Karpenter gets its new addon before a node is drained"))
	}
	if _, isPending := tracker.problems[karpenterSubject]; isPending && tracker.Record.Active {
		return decision.ThenWait(tracker.describeWatch(karpenterSubject))
	}

	return decision.Then(awaitRemainingCapacity(in.Cluster, change)).Then(action.Do(action.RollWorkers{Group: pool}))
}

// karpenterSubject is the key under which the health of Karpenter's addon is tracked.
const karpenterSubject = addonPrefix + topology.KarpenterAddon

// needsKarpenterAddon reports whether the plan drains a node pool, and the state store has the addon that must be installed first.
func needsKarpenterAddon(plan diff.Plan) bool {
	return slices.ContainsFunc(plan.Changes, diff.Change.IsNodePool) && !writesKarpenterAddon(plan)
}

// writesKarpenterAddon reports whether the plan changes the addon from which Karpenter launches nodes.
func writesKarpenterAddon(plan diff.Plan) bool {
	return slices.ContainsFunc(plan.Changes, diff.Change.ReplacesKarpenterNodes)
}

// goAheadIfPoolsFail decides whether Karpenter's addon is written in its usual order, inOrder, or at once. It is written at once if
// a node pool is failing, because the earlier steps wait for that failure to end, and the addon may be its fix.
func goAheadIfPoolsFail(in input.Cluster, tracker *Tracker, inOrder Turn) Turn {
	if !tracker.hasFailingPool() || !in.RestoreStep.IsZero() {
		return inOrder
	}
	return Turn{Scope: ScopeAll}
}

// hasFailingPool reports whether Karpenter's nodes or their pods have a problem that time alone will not solve.
func (t *Tracker) hasFailingPool() bool {
	for id, problem := range t.problems {
		if t.Record.Watches[id] == nil || !t.belongsToNodePools(id) {
			continue
		}
		if !problem.Starting || t.isOverdue(id) {
			return true
		}
	}
	return false
}

// awaitNodePoolChange returns what the write of Karpenter's addon must wait for, or zero if it may go ahead. It waits like a
// replacement, unless only Karpenter's own nodes are failing. Nothing rolls a node pool back, so the write is then the only fix.
func (t *Tracker) awaitNodePoolChange() condition.Condition {
	if t.healthErr == nil && t.IsTracking() && t.areOnlyPoolsFailing() {
		return condition.Condition{}
	}

	// The addon belongs to no group or instance, so only the problems that block every replacement count.
	return t.MayReplace(topology.Ref{}, "", withoutDrain)
}

// areOnlyPoolsFailing reports whether a node pool has a problem, and nothing else has. Workers that are booting do not count.
func (t *Tracker) areOnlyPoolsFailing() bool {
	hasPoolProblem := false
	for id := range t.problems {
		switch {
		case t.belongsToNodePools(id):
			hasPoolProblem = true
		case !t.isBootingWorker(id):
			return false
		}
	}
	return hasPoolProblem
}

// belongsToNodePools reports whether a failing subject is Karpenter's addon, one of its instances, or a workload whose failing pods
// run on those or wait for a node.
func (t *Tracker) belongsToNodePools(id string) bool {
	if id == karpenterSubject || !t.instances[id].Pool.IsZero() {
		return true
	}

	isOtherNode := map[string]bool{}
	for instance, node := range t.nodes() {
		isOtherNode[node.Name] = t.instances[instance].Pool.IsZero()
	}

	failing := t.ledger.Workloads[strings.TrimPrefix(id, evictedPrefix)].Failing
	return len(failing) > 0 && !slices.ContainsFunc(failing, func(pod kube.Pod) bool { return isOtherNode[pod.Node] })
}

// listTrackedPools describes the node pools that stay. Only a static one must get its size back: Karpenter may leave any other empty.
func listTrackedPools(in input.Cluster) (groups []trackedGroup) {
	addon := karpenter.ReadAddon(in.Have())
	for _, ref := range topology.NodePoolsIn(in.Rolling) {
		change := in.Plan.Change(ref)
		if change.DeletesNodePool() {
			continue
		}

		pool := addon.Pool(ref.Name)
		groups = append(groups, trackedGroup{
			Ref:               ref,
			Role:              topology.Worker,
			Desired:           pool.Replicas,
			GrowsForPods:      !pool.IsFull(len(topology.ActiveInstances(ref, in.Instances))),
			Limit:             in.Rolling[ref].RecoveryLimit(),
			Parallel:          in.Rolling[ref].ParallelGroups,
			Changes:           change.Effect != diff.None || writesKarpenterAddon(in.Plan),
			ReplacesInstances: len(change.Old) > 0 && !in.IsSetAside(ref),
		})
	}
	return groups
}
