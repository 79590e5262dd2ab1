package rollout

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// NeedsAddons reports whether the observation for [Advance] must include the installed addons.
func (r Record) NeedsAddons(in input.Cluster) bool {
	tracksAddons := r.Active && len(r.Addons) > 0
	changesAddons := in.Mode.AppliesPlan() && !maps.Equal(addons.Hashes(in.Want), addons.Hashes(in.Have()))
	addsRole := slices.ContainsFunc(in.Plan.Changes, func(c diff.Change) bool { return addons.IntroducesNodeRole(in.Want, in.Have(), c.Want) })
	return tracksAddons || changesAddons || addsRole || needsKarpenterAddon(in.Plan)
}

// NeedsAllPods reports whether the observation for [Advance] must include the pods of all namespaces. It need not while a rollout only
// waits for workers to boot, which is most of its time. No working node is drained on such an observation.
func (r Record) NeedsAllPods(in input.Cluster, nodes actual.Nodes) bool {
	in.Kubernetes.Nodes = nodes
	return !r.isOnlyBooting(in, summarizePlan(in))
}

func (r Record) isOnlyBooting(in input.Cluster, plan planSummary) bool {
	appliesSameChange := in.Mode.AppliesPlan() && r.Digest == plan.digest
	isInProgress := r.Active && r.Baseline.Observed && appliesSameChange
	awaitsPods := r.Workloads.Has(eviction.Entry.IsAwaited) || !r.Removal.Halt.At.IsZero()
	if !isInProgress || awaitsPods || in.Kubernetes.Nodes.ByInstance == nil {
		return false
	}

	// A bake time must see the pods that crash during it.
	for _, canary := range r.Canaries {
		if !canary.Passed {
			return false
		}
	}

	if slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool { return r.canDrainAnyway(in, instance) }) {
		return false
	}

	isRolling := false
	for _, group := range plan.groups {
		if !group.ReplacesInstances || (group.Role == topology.Worker && !group.RolloutStarted) {
			continue
		}

		isBeingUndone := group.Halted || group.IsReverted
		if group.Role != topology.Worker || isBeingUndone || !r.isBooting(in, group) {
			return false
		}
		isRolling = true
	}
	return isRolling
}

// canDrainAnyway reports whether an instance can be drained even if its group can spare no node.
func (r Record) canDrainAnyway(in input.Cluster, instance topology.Instance) bool {
	isDraining := !instance.IsGone() && !in.Kubernetes.Nodes.ByInstance[instance.ID].Draining.IsZero()
	hasNeverWorked := in.Dispositions[instance.ID].IsOld() && !r.IsValidated(instance.ID)
	return isDraining || hasNeverWorked || in.Dispositions[instance.ID] == groupstatus.Remove
}

// isBooting reports whether a group can spare no node until a new instance, which still has time, is validated.
func (r Record) isBooting(in input.Cluster, group trackedGroup) bool {
	working := 0
	booting := 0
	for _, instance := range in.InstancesOf(group.Ref) {
		watch := r.Watches[instance.ID]
		isValidatedNext := watch != nil && watch.Successes+1 >= requiredSuccesses

		switch {
		case instance.IsGone():
			continue
		case r.IsValidated(instance.ID), isValidatedNext:
			working++
		case !groupstatus.IsLate(instance.Launched, group.Limit, in.At):
			booting++
		}
	}

	_, unavailable := in.Rolling[group.Ref].SurgeAndUnavailable(group.Desired)
	return booting > 0 && working <= group.Desired-unavailable
}

const (
	// restPerPod keeps the lists of a rollout to about 7 MB a second, at 7 kB a pod.
	restPerPod = time.Millisecond
	// maxRest is how long kops rolling-update waits between two lists of all pods while a node boots.
	maxRest = 30 * time.Second
)

// RestAfter returns how long a rollout leaves the API server alone after it has listed this many pods.
func RestAfter(pods int) time.Duration { return min(time.Duration(pods)*restPerPod, maxRest) }

// weighObservation returns how many successes this observation is worth. In a cluster so large that observations are further apart
// than the validations of kops, two of them are enough, as with kops.
func weighObservation(in input.Cluster) int {
	if RestAfter(len(in.Kubernetes.Pods)) >= maxRest/2 {
		return 2
	}
	return 1
}
