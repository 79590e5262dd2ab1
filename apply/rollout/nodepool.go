package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// drainNodePool removes the old instances of one of Karpenter's groups. Karpenter launches whatever their pods need.
func drainNodePool(in Input, state *State, change diff.Change) action.Decision {
	pool, _ := change.Have.(topology.NodePool)
	decision := action.Do(action.ReturnToService{}).ThenWait(in.checkWorkerRemoval(change))

	// Until Karpenter has its new addon, it would launch the next node from the old one, or into a pool that is being deleted.
	if writesKarpenterAddon(in.Plan) {
		return decision.ThenWait(condition.Of(condition.LeftToNext, "why", "Karpenter gets its new addon before a node is drained"))
	}
	if addon := state.seen.subjects[karpenterSubject]; addon.isFailing && state.Record.Active {
		return decision.ThenWait(addon.describe())
	}

	roll := removeOld(change, pool, nil, in.admit(admission.TakeOut, change))
	return decision.Then(requireRemainingCapacity(in.Cluster, change)).Then(action.Do(roll))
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

// hasFailingPool reports whether Karpenter's nodes or their pods have a problem that time alone will not solve.
func (a *assessment) hasFailingPool() bool {
	return a.subjects.has(func(s subject) bool { return s.hasRegressed() && a.belongsToNodePools(s.id) })
}

// checkNodePoolChange returns what the write of Karpenter's addon must wait for, or zero if it may go ahead. It waits like a
// replacement, unless only Karpenter's own nodes are failing. Nothing rolls a node pool back, so the write is then the only fix.
func (s *State) checkNodePoolChange() condition.Condition {
	failsInPool := func(each subject) bool { return each.isFailing && s.seen.belongsToNodePools(each.id) }
	failsElsewhere := func(each subject) bool { return each.isFailing && !each.isBootingWorker() && !failsInPool(each) }
	if s.seen.subjects.has(failsInPool) && !s.seen.subjects.has(failsElsewhere) {
		return condition.Condition{}
	}

	// The addon belongs to no group or instance, so only the problems that block every replacement count.
	return s.MayReplace(topology.Ref{}, "", withoutDrain)
}

// belongsToNodePools reports whether a failing subject is Karpenter's addon, one of its instances, or a workload whose failing pods
// run on those or wait for a node.
func (a *assessment) belongsToNodePools(id string) bool {
	if id == karpenterSubject || !a.instances[id].Pool.IsZero() {
		return true
	}

	isOtherNode := map[string]bool{}
	for instance, node := range a.nodes() {
		isOtherNode[node.Name] = a.instances[instance].Pool.IsZero()
	}

	failing := a.ledger.Workloads[strings.TrimPrefix(id, evictedPrefix)].Failing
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
			ReplacesInstances: len(change.Old) > 0 && !in.IsSkipped(ref),
		})
	}
	return groups
}
