package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// updateCanaries counts how long each canary's replacement has been healthy, and resets that time if it is not. The canary
// succeeds once the time reaches the configured bake time.
func (t *Tracker) updateCanaries() {
	if !t.in.Mode.AppliesPlan() && t.Record.Bake > 0 {
		return // the checks are not evaluated
	}

	for role, canary := range t.Record.Canaries {
		if canary.Passed {
			continue
		}

		if t.isAbandoned(canary) {
			delete(t.Record.Canaries, role) // the next drain picks a new canary
			continue
		}
		t.bake(canary, t.isReplaced(canary) && !t.isAnyReplacementBlocked())
	}

	for _, change := range t.in.Plan.Changes {
		if change.ChangesNodeLabels() && t.Record.Bake > 0 {
			t.updateLabelCanary(change)
		}
	}
}

// bake counts one observation of a canary.
func (t *Tracker) bake(canary *Canary, isHealthy bool) {
	if !isHealthy {
		canary.HealthySince = time.Time{}
		return
	}

	canary.HealthySince = cmp.Or(canary.HealthySince, t.in.At)
	canary.Passed = t.in.At.Sub(canary.HealthySince) >= t.Record.Bake
}

// updateLabelCanary bakes the first node that has got a group's new labels. A revert has none.
func (t *Tracker) updateLabelCanary(change diff.Change) {
	canaries := t.Record.LabelCanaries
	labeled := newLabelRollout(Input{Cluster: t.in}, change).labeled
	isTried := slices.ContainsFunc(labeled, func(instance diff.RelabeledInstance) bool { return instance.GetsNewLabels })

	canary := canaries[change.Ref]
	switch {
	case change.ChangesTemplateVersion():
		delete(canaries, change.Ref)
	case canary == nil && isTried && !t.hasBakedInOtherZone(change):
		canaries[change.Ref] = &Canary{Group: change.Ref, HealthySince: t.in.At}
	case canary != nil && !canary.Passed:
		t.bake(canary, isTried && !t.awaitRelabeledNodes(change).IsSet())
	}
}

func (t *Tracker) hasBakedInOtherZone(change diff.Change) bool {
	for group, canary := range t.Record.LabelCanaries {
		if canary.Passed && t.findGroup(group).Role == topology.ControlPlane {
			return diff.HostsEtcdMember(change.Want)
		}
	}
	return false
}

// awaitLabelCanary returns a wait until the first node with a group's new labels has stayed healthy for the bake time.
func (t *Tracker) awaitLabelCanary(group topology.Ref) condition.Condition {
	canary := t.Record.LabelCanaries[group]
	if canary == nil || canary.HealthySince.IsZero() || t.Record.Bake == 0 {
		return condition.Condition{}
	}
	return t.describeCanary(canary)
}

// isAbandoned reports whether the canary's node was returned to service, or its group is gone.
func (t *Tracker) isAbandoned(canary *Canary) bool {
	if _, exists := t.instances[canary.Instance]; exists && !t.isDraining(canary.Instance) {
		return true
	}
	return t.findGroup(canary.Group).Desired == 0 && IsEmpty(t.in, canary.Group)
}

// isReplaced reports whether the canary's old instance is gone, and its group has a validated replacement.
func (t *Tracker) isReplaced(canary *Canary) bool {
	if _, exists := t.instances[canary.Instance]; exists {
		return false
	}

	// If the old instance was detached before the record began, its replacement is in the baseline and is never validated.
	if isShort := t.awaitGroupSize(t.findGroup(canary.Group), 0).IsSet(); !isShort {
		return true
	}
	return slices.ContainsFunc(topology.ActiveInstances(canary.Group, t.in.Instances), func(instance topology.Instance) bool {
		return t.Record.Validated[instance.ID] && !t.plan.old[instance.ID]
	})
}

// updateFirstDrains lets a group's first drain pass once its pods run again. While another group keeps pods moving, it is enough that
// they have had their time to start: one that is still missing then blocks all drains by itself.
func (t *Tracker) updateFirstDrains() {
	isMoving := t.Record.Workloads.Has(func(entry eviction.Entry) bool { return entry.Moving })

	for group, drain := range t.Record.FirstDrains {
		_, exists := t.instances[drain.Instance]
		switch {
		case exists && !t.isDraining(drain.Instance):
			delete(t.Record.FirstDrains, group) // its node was returned to service
		case !exists && !drain.Passed:
			drain.EndedAt = cmp.Or(drain.EndedAt, t.in.At)
			drain.Passed = !isMoving || t.in.At.Sub(drain.EndedAt) >= kube.StartupTime
		}
	}
}

// awaitCanary returns a wait for every replacement in a role except the first, until that first one, the canary, has stayed
// healthy for the configured time. The canary's own group may launch more instances meanwhile, but may not drain any.
func (t *Tracker) awaitCanary(group trackedGroup, id string, drains bool) condition.Condition {
	canary := t.Record.Canaries[group.Role]
	if canary == nil {
		// The control plane is replaced one node at a time anyway, in an order that can change.
		if group.Role == topology.ControlPlane || t.mayProvideCanary(group) {
			return condition.Condition{}
		}
		return condition.Of(condition.CanaryFirst)
	}

	if canary.Group == group.Ref && (!drains || id == canary.Instance) {
		return condition.Condition{}
	}
	return t.describeCanary(canary)
}

// mayProvideCanary reports whether no other group of the same role is to be rolled before this one.
func (t *Tracker) mayProvideCanary(group trackedGroup) bool {
	for _, other := range t.plan.groups {
		if other.ReplacesInstances && other.Role == group.Role {
			return other.Ref == group.Ref
		}
	}
	return true
}

// describeCanary returns what the canary still waits for, or zero if it has succeeded.
func (t *Tracker) describeCanary(canary *Canary) condition.Condition {
	switch {
	case canary.Passed:
		return condition.Condition{}
	case canary.HealthySince.IsZero():
		return condition.Of(condition.CanaryFirst)
	}
	return condition.Of(condition.CanaryBaking, "group", canary.Group.Name, "time", t.Record.Bake).
		WithPeriod(canary.HealthySince, canary.HealthySince.Add(t.Record.Bake))
}
