package rollout

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// listDamagedWorkers returns the IDs of the workers that an earlier commit of this rollout has launched, if a later commit reverts
// or fixes it. For a group that is only changed twice, and works, it returns none.
func (t *Tracker) listDamagedWorkers(group topology.Ref) (ids []string) {
	tracked := t.findGroup(group)
	if tracked.Role != topology.Worker || tracked.Halted || t.healthErr != nil {
		return nil
	}

	isDraining := false
	for _, instance := range t.listOldWorkers(group) {
		isFromThisRollout := !t.Record.Baseline.Instances[instance.ID] && !t.Record.Baseline.Templates[instance.Template]
		if isFromThisRollout && instance.Template != tracked.WantedTemplate {
			ids = append(ids, instance.ID)
			isDraining = isDraining || t.isDraining(instance.ID)
		}
	}

	isReverted := tracked.IsReverted || t.Record.Baseline.Templates[tracked.WantedTemplate]
	if isReverted || isDraining || t.hasRegression(ids) || slices.ContainsFunc(ids, t.breaksIgnoredWorkload) {
		return ids
	}
	return nil
}

// hasRegression reports whether one of the instances, a workload or a check has a problem that time alone will not solve.
func (t *Tracker) hasRegression(instances []string) bool {
	for id, problem := range t.problems {
		isOfOtherNode := isInstance(id) && !slices.Contains(instances, id)
		if isOfOtherNode || problem.Unknown || t.Record.Watches[id] == nil {
			continue
		}

		// An addon is a problem from its commit until the control plane applies it.
		needsTime := problem.Starting || strings.HasPrefix(id, addonPrefix)
		if !needsTime || t.isOverdue(id) {
			return true
		}
	}
	return false
}

// breaksIgnoredWorkload reports whether an evicted workload in quorate.dev/ignore-health crashes on the instance. Nothing protects its
// last replica, so the nodes on which it still runs must not go first.
func (t *Tracker) breaksIgnoredWorkload(id string) bool {
	crashesHere := func(pod kube.Pod) bool { return pod.IsCrashing() && pod.Node == t.node(id).Name }
	for _, workload := range t.plan.ignored {
		if t.Record.Workloads[workload].Ready > 0 && slices.ContainsFunc(t.ledger.Workloads[workload].Failing, crashesHere) {
			return true
		}
	}
	return false
}

// listFailedWorkers returns the IDs of the old workers that have not been Ready for quorate.dev/ready-within.
func (t *Tracker) listFailedWorkers(group topology.Ref) (ids []string) {
	tracked := t.findGroup(group)
	if tracked.Role != topology.Worker || tracked.Halted || t.healthErr != nil {
		return nil
	}

	for _, instance := range t.listOldWorkers(group) {
		node := t.node(instance.ID)
		notReadySince := cmp.Or(node.Since, instance.Launched)
		if !node.Ready && t.in.At.Sub(notReadySince) >= tracked.Limit {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}

// hasFailingTemplate reports whether a failed worker has never joined, or all have failed. One among many is only bad hardware.
func (t *Tracker) hasFailingTemplate(group topology.Ref) bool {
	failed := t.listFailedWorkers(group)
	if len(failed) == 0 {
		return false
	}

	hasNoNode := func(id string) bool { return t.node(id).Name == "" }
	return slices.ContainsFunc(failed, hasNoNode) || len(failed) == len(t.listOldWorkers(group))
}

// listOldWorkers returns the instances of a group that the plan replaces or removes, except those in its warm pool.
func (t *Tracker) listOldWorkers(group topology.Ref) (old []topology.Instance) {
	for _, instance := range t.in.Instances {
		if t.plan.old[instance.ID] && instance.Owner() == group && !instance.IsInWarmPool() {
			old = append(old, instance)
		}
	}
	return old
}
