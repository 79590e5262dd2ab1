package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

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
