package rollout

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// isUnvalidated reports whether an instance was launched during the rollout, and has not yet been seen healthy
// [requiredSuccesses] times in a row.
func (t *Tracker) isUnvalidated(id string) bool {
	_, exists := t.instances[id]
	return exists && !t.Record.Baseline.Instances[id] && !t.Record.Validated[id]
}

// IsValidated reports whether an instance counts as capacity: it predates the rollout, or has been validated since.
func (t *Tracker) IsValidated(id string) bool { return !t.Record.Active || !t.isUnvalidated(id) }

// IsValidating reports whether an instance is healthy, and needs only more observations to be validated.
func (t *Tracker) IsValidating(id string) bool {
	watch := t.Record.Watches[id]
	return !t.IsValidated(id) && watch != nil && watch.Successes > 0
}

// isHealthy reports whether an instance is validated, and has not failed since.
func (t *Tracker) isHealthy(id string) bool { return t.IsValidated(id) && t.Record.Watches[id] == nil }

// isGroupValidated reports whether a group's new launch template is known to work, so that the version to roll back to may be
// forgotten.
func (t *Tracker) isGroupValidated(ref topology.Ref) bool {
	if !t.Record.Active {
		return true
	}
	if t.healthErr != nil {
		return false
	}

	group := t.findGroup(ref)
	if canary := t.Record.Canaries[group.Role]; canary != nil && canary.Group == ref && !canary.Passed {
		return false
	}
	return !t.isAnyReplacementBlocked() && !t.awaitGroupSize(group, 0).IsSet()
}

// Validation returns whether a group's rollout has proven healthy, which problem has outlasted its time limit, and which one
// has halted it.
func (t *Tracker) Validation(group topology.Ref) input.Validation {
	overdue := t.overdue[group]
	halt := t.Record.Causes[group]
	validation := input.Validation{
		Unvalidated: t.StoreFailure.IsSet() || !t.isGroupValidated(group),
		Overdue:     overdue.Text,
		Instance:    overdue.Instance,
		Since:       overdue.Since,
		HaltCause:   halt.Long(),
		RollsBack:   halt.Exists() && !t.isHealthy(halt.Instance),
	}

	if halt.Instance == "" && halt.IgnoreAs != "" {
		validation.Workload = halt.IgnoreAs
		validation.HasRecovered = t.hasWorkloadRecovered(group)
	}
	return validation
}

// awaitGroupSize returns a wait until the group has at least minimum validated instances. A group that was rolled also needs
// as many as it had before the rollout, or its desired capacity if an autoscaler has lowered that since.
func (t *Tracker) awaitGroupSize(group trackedGroup, minimum int) condition.Condition {
	members := topology.ActiveInstances(group.Ref, t.in.Instances)
	validated := slices.DeleteFunc(members, func(instance topology.Instance) bool { return t.isUnvalidated(instance.ID) })

	have := len(validated)
	needed := max(minimum, min(group.Desired, t.Record.Groups[group.Ref]))
	if have >= needed || group.Role == topology.Bastion {
		return condition.Condition{}
	}

	if wait := t.awaitNewInstances(group.Ref); wait.IsSet() {
		return wait
	}
	return condition.Of(condition.GroupShort, "group", group.Ref, "count", have, "least", needed).WithSubject(group.Ref)
}

// awaitNewInstances returns what the new instances of a group still lack, or zero if all of them are validated.
func (t *Tracker) awaitNewInstances(group topology.Ref) condition.Condition {
	if t.healthErr != nil {
		return t.healthUnknown()
	}

	waits := t.describeWatches(func(id string, _ *Watch) bool {
		return t.isUnvalidated(id) && t.instances[id].Owner() == group
	})
	if len(waits) == 0 {
		return condition.Condition{}
	}
	return waits[0].WithSubject(group)
}

// hasFailingPod reports whether a critical pod or a load balancer's health check fails on a new, ready node of the group.
func (t *Tracker) hasFailingPod(group topology.Ref) bool {
	for id, problem := range t.problems {
		if !problem.Node && t.isUnvalidated(id) && t.instances[id].Owner() == group {
			return true
		}
	}
	return false
}

// ExplainWait adds detail to a wait for the first new instance to become healthy, or for room within the group's maxUnavailable:
// it says what the group's new instances still lack. Other waits are returned unchanged.
func (t *Tracker) ExplainWait(group topology.Ref, wait condition.Condition) condition.Condition {
	if !wait.Is(condition.CanaryFirst, condition.PaceWaits) {
		return wait
	}

	why := t.awaitNewInstances(group)
	switch {
	case why.Who.IsPerson(), t.hasFailingPod(group): // returned alone: a commit status would truncate a suffix
		return why
	case why.IsSet():
		return wait.Suffix(": "+why.String()).WithPeriod(why.Since, why.Until)
	}
	return wait
}

// WaitReasons returns what keeps a rollout whose plan has been applied from being complete.
func (t *Tracker) WaitReasons() []condition.Condition {
	if t.StoreFailure.IsSet() {
		return []condition.Condition{t.StoreFailure}
	}
	if !t.Record.Active {
		return nil
	}
	if t.healthErr != nil {
		return []condition.Condition{t.healthUnknown()}
	}

	waits := t.describeWatches(func(id string, _ *Watch) bool { return !t.isBootingWorker(id) })
	for _, group := range t.plan.groups {
		waits = append(waits, t.awaitGroupSize(group, group.Min))
	}
	for _, role := range slices.Sorted(maps.Keys(t.Record.Canaries)) {
		if canary := t.Record.Canaries[role]; !canary.HealthySince.IsZero() {
			waits = append(waits, t.describeCanary(canary))
		}
	}
	return slices.DeleteFunc(waits, func(wait condition.Condition) bool { return !wait.IsSet() })
}

// Finish marks the rollout as complete, and keeps only its hash, its baseline and the workloads that it has damaged. Call
// it when the plan is empty and there is nothing to wait for.
func (t *Tracker) Finish() {
	t.Record = Record{Digest: t.Record.Digest, Baseline: t.Record.Baseline, Workloads: eviction.FromDamage(t.Record.Workloads.Damage())}
}

// ListRegressions returns a condition for each problem that has outlasted its time limit, and would block any replacement.
func (t *Tracker) ListRegressions() []condition.Condition {
	blockers := t.replacementBlockers(topology.Instance{}, withoutDrain)
	return slices.DeleteFunc(blockers, func(wait condition.Condition) bool { return !wait.Is(condition.HealthRegressed) })
}
