package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// withoutDrain is the drains argument of [State.MayReplace] for an action that evicts nothing.
const withoutDrain = false

// MayReplace returns the zero condition if the cluster's health lets the replacement of an instance begin, and otherwise what it waits
// for. drains is false for an action that evicts nothing, such as detaching the instance or writing its group's template.
func (s *State) MayReplace(ref topology.Ref, id string, drains bool) condition.Condition {
	seen := s.seen
	if seen.unknown.IsSet() {
		return seen.unknown
	}

	group := seen.findGroup(ref)
	instance := seen.subjects[id]

	// Replacing a superseded or failed worker may be what ends the current problems, so it does not wait for them. maxUnavailable, the
	// disruption budgets and the protection of last replicas still apply.
	isSuperseded := slices.Contains(s.validations[ref].Superseded, id)
	switch {
	case isSuperseded && seen.node(id).Ready:
		return seen.checkFix(group)
	case isSuperseded, slices.Contains(s.validations[ref].Failed, id):
		return condition.Condition{}
	}

	if waits := seen.listBlockers(instance, drains); len(waits) > 0 {
		return waits[0]
	}
	if instance.isFromEarlierCommit && seen.subjects.has(func(each subject) bool { return each.isFailing }) {
		return condition.Condition{} // replacing it may be the fix, and no new node can prove healthy until the fix is complete
	}
	if wait := seen.checkDamage(group); wait.IsSet() && !instance.isFromEarlierCommit && !seen.isReverted(group) {
		return wait
	}
	return condition.First(seen.checkOtherGroups(group), s.Record.checkCanary(seen, group, id, drains))
}

// checkDamage returns a wait if the watch has found damage that began during a group's attempt. If there is older damage, the attempt
// may be its fix, and goes on. Say the nodes of a bad image fail one by one, and a second workload falls short during the revert.
func (a *assessment) checkDamage(group trackedGroup) condition.Condition {
	attempt, isKnown := a.record.Attempts[group.Ref]
	isOlder := func(damage condition.Condition) bool { return !damage.Since.After(attempt.Since) }
	if !isKnown || len(a.in.Watch.Damage) == 0 || slices.ContainsFunc(a.in.Watch.Damage, isOlder) {
		return condition.Condition{}
	}

	damage := a.in.Watch.Damage[0]
	return condition.Of(condition.HealthRegressed, "why", damage.Args["why"], "id", damage.About).WithSince(damage.Since)
}

// checkFix returns a wait while the fix itself may be doing harm: a pod fails on one of its new nodes, or an evicted pod has
// no node since the commit. The new nodes of other groups count too, because pods move between groups. A revert does not wait for those.
func (a *assessment) checkFix(group trackedGroup) condition.Condition {
	isFixed := map[string]bool{}
	for id, instance := range a.instances {
		isNew := !a.record.Baseline.Instances[id]
		counts := instance.Owner() == group.Ref || (isNew && !a.isReverted(group))
		if name := a.node(id).Name; name != "" && counts && !a.in.Dispositions[id].IsOld() {
			isFixed[name] = true
		}
	}

	waits := a.subjects.listWaits(func(s subject) bool {
		workload, wasEvicted := strings.CutPrefix(s.id, evictedPrefix)
		return wasEvicted && slices.ContainsFunc(a.ledger.Workloads[workload].Failing, func(pod kube.Pod) bool {
			return isFixed[pod.Node] || (pod.Node == "" && !s.watch.Inherited)
		})
	})
	return condition.First(waits...)
}

// checkOtherGroups returns a wait if another group has no instance left to replace, but its last replacement is not healthy
// yet. Such a worker group still counts as rolling, and blocks other worker groups only if quorate.dev/parallel-groups is used
// up.
func (a *assessment) checkOtherGroups(group trackedGroup) condition.Condition {
	var first condition.Condition
	rolling := 1 // the group itself
	for _, other := range a.plan.groups {
		if other.Ref == group.Ref || order.ComesLater(other.Role, group.Role) {
			continue
		}
		if other.ReplacesInstances {
			if other.RolloutStarted {
				rolling++
			}
			continue
		}

		wait := a.checkGroupSize(other, 0)
		if !wait.IsSet() {
			continue
		}
		if other.Role != topology.Worker || group.Role != topology.Worker {
			return wait
		}

		rolling++
		first = condition.First(first, wait)
	}

	if rolling <= group.Parallel {
		return condition.Condition{}
	}
	return first
}

// listBlockers returns the conditions that block the replacement of an instance, most urgent first. For the zero subject, it returns
// those that block any replacement.
func (a *assessment) listBlockers(instance subject, drains bool) []condition.Condition {
	isolated := a.subjects.areWorkerFailuresIsolated()

	first := a.record.DrainCanaries[instance.group]
	needsDrainCanary := drains && first != nil && !first.Passed
	mayOverlap := instance.role == topology.Worker && !needsDrainCanary
	bootsAhead := !drains && a.in.Rolling[instance.group].SlowStart

	return a.subjects.listWaits(func(other subject) bool {
		isWorkload := !isInstance(other.id) && !strings.HasPrefix(other.id, addonPrefix) && !strings.HasPrefix(other.id, checkPrefix)

		switch {
		case bootsAhead && isWorkload && other.watch.Problem.Starting && !other.isOverdue:
			return false // a boot costs only money, so it does not wait for a pod that is on its way
		case instance.isFromEarlierCommit && (other.watch.Inherited || other.isFromEarlierCommit):
			return false // damage from an earlier commit does not block its own fix
		case other.id == instance.id && (other.watch.Problem.Node || other.isUnvalidated):
			return false // an unready instance does not block its own replacement
		case mayOverlap && strings.HasPrefix(other.id, evictedPrefix) && other.isOnSchedule():
			return false // waves and disruption budgets set the pace of a workload that is only moving
		case other.role == topology.Worker && other.watch.Problem.Node && isolated:
			return false // it counts against its group's maxUnavailable
		case other.isUnchanged && isolated:
			return false // the rollout cannot have broken it, and is going to replace it
		case other.role == topology.APIServer && a.needsNewControlPlane():
			return false
		}
		return !other.isBootingWorker()
	})
}

// needsNewControlPlane reports whether the cluster's API server nodes are its first, and the control plane has yet to be replaced.
//
// Say a commit adds the first group with the role APIServer. Its node launches at once, but only a new control-plane node gives etcd
// the name and the certificate by which that node reaches it. If the unhealthy API server blocked replacements, as any other would,
// the control plane would never get those.
func (a *assessment) needsNewControlPlane() bool {
	hasWorked := func(s subject) bool {
		return s.role == topology.APIServer && !s.isUnvalidated && a.record.Baseline.Failing[s.id] == 0
	}
	rollsControlPlane := func(group trackedGroup) bool { return group.Role == topology.ControlPlane && group.ReplacesInstances }
	return !a.subjects.has(hasWorked) && slices.ContainsFunc(a.plan.groups, rollsControlPlane)
}

// isAnyReplacementBlocked reports whether something blocks the replacement of every instance.
func (a *assessment) isAnyReplacementBlocked() bool {
	return len(a.listBlockers(subject{}, withoutDrain)) > 0
}

// workersPerIsolatedFailure is the number of workers among which one may fail without blocking a rollout.
const workersPerIsolatedFailure = 20

// areWorkerFailuresIsolated reports whether at most one worker, or one in twenty, has failed, and not all have.
//
// Among 100 Spot workers, one or two are being reclaimed at most times, so a rollout that waited for all to be healthy would hardly
// ever take a step. Up to 5 may fail there, and count against the maxUnavailable of their groups. A sixth suggests that the rollout is
// the cause.
func (all subjects) areWorkerFailuresIsolated() bool {
	workers := 0
	failed := 0
	for _, s := range all {
		if s.role == topology.Worker && !s.isBootingWorker() {
			workers++
			if s.Node || (s.isFailing && s.isUnchanged) {
				failed++
			}
		}
	}
	return failed <= max(1, workers/workersPerIsolatedFailure) && failed < workers
}

// listSupersededWorkers returns the IDs of the workers that an earlier commit of this rollout has launched, if a later commit reverts
// or fixes it. For a group that is only changed twice, and works, it returns none.
func (a *assessment) listSupersededWorkers(group trackedGroup) (ids []string) {
	isDraining := false
	for _, instance := range a.listOldWorkers(group.Ref) {
		isFromThisRollout := !a.record.Baseline.Instances[instance.ID] && !a.record.Baseline.Templates[instance.Template]
		if isFromThisRollout && instance.Template != group.WantedTemplate {
			ids = append(ids, instance.ID)
			isDraining = isDraining || a.isDraining(instance.ID)
		}
	}

	mayDoHarm := a.subjects.hasRegression(ids) || slices.ContainsFunc(ids, a.breaksIgnoredWorkload)
	if a.isReverted(group) || isDraining || mayDoHarm {
		return ids
	}
	return nil
}

// isReverted reports whether the manifests ask for a launch template that the group had before the rollout.
func (a *assessment) isReverted(group trackedGroup) bool {
	return group.IsReverted || a.record.Baseline.Templates[group.WantedTemplate]
}

// hasRegression reports whether one of the instances, a workload or a check has a problem that time alone will not solve.
func (all subjects) hasRegression(instances []string) bool {
	return all.has(func(s subject) bool {
		isOfOtherNode := isInstance(s.id) && !slices.Contains(instances, s.id)
		isPendingAddon := strings.HasPrefix(s.id, addonPrefix) && !s.isOverdue // it is a problem until the control plane applies it
		return s.hasRegressed() && !s.Unknown && !isOfOtherNode && !isPendingAddon
	})
}

// breaksIgnoredWorkload reports whether an evicted workload in quorate.dev/ignore-health crashes on the instance. Nothing protects its
// last replica, so the nodes on which it still runs must not go first.
func (a *assessment) breaksIgnoredWorkload(id string) bool {
	crashesHere := func(pod kube.Pod) bool { return pod.IsCrashing() && pod.Node == a.node(id).Name }
	for _, workload := range a.plan.ignored {
		if a.record.Workloads[workload].Ready > 0 && slices.ContainsFunc(a.ledger.Workloads[workload].Failing, crashesHere) {
			return true
		}
	}
	return false
}

// listFailedWorkers returns the IDs of the old workers that have not been Ready for quorate.dev/ready-within. Their template is to blame
// if one has never joined, or all have failed. One among many is only bad hardware.
func (v *view) listFailedWorkers(group trackedGroup) (ids []string, blamesTemplate bool) {
	old := v.listOldWorkers(group.Ref)
	for _, instance := range old {
		if v.in.Machines[instance.ID].HasFailed {
			ids = append(ids, instance.ID)
			blamesTemplate = blamesTemplate || v.node(instance.ID).Name == "" || len(ids) == len(old)
		}
	}
	return ids, blamesTemplate
}

// listOldWorkers returns the instances of a group that the plan replaces or removes, except those in its warm pool.
func (v *view) listOldWorkers(group topology.Ref) (old []topology.Instance) {
	for _, instance := range v.in.Instances {
		if v.in.Dispositions[instance.ID].IsOld() && instance.Owner() == group && !instance.IsInWarmPool() {
			old = append(old, instance)
		}
	}
	return old
}
