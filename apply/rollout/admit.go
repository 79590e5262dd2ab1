package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// withoutDrain is the drains argument of [Tracker.MayReplace] for an action that evicts nothing.
const withoutDrain = false

// MayReplace returns the zero condition if the replacement of an instance may begin, and otherwise what it waits for.
// drains is false for an action that evicts nothing, such as detaching the instance or writing its group's template.
func (t *Tracker) MayReplace(group topology.Ref, id string, drains bool) condition.Condition {
	if !t.IsTracking() {
		return t.StoreFailure
	}
	if t.healthErr != nil {
		return t.healthUnknown()
	}

	instance := t.instances[id]
	tracked := t.findGroup(group)

	// Replacing a damaged or failed worker may be what ends the current problems, so it does not wait for them. maxUnavailable, the
	// disruption budgets and the protection of last replicas still apply.
	isDamaged := slices.Contains(t.listDamagedWorkers(group), id)
	switch {
	case isDamaged && t.node(id).Ready:
		return t.awaitFailingFix(tracked)
	case isDamaged, slices.Contains(t.listFailedWorkers(group), id):
		return condition.Condition{}
	}

	if waits := t.replacementBlockers(instance); len(waits) > 0 {
		return waits[0]
	}
	if t.isFromEarlierCommit(instance) && len(t.problems) > 0 {
		return condition.Condition{} // replacing it may be the fix, and no new node can prove healthy until the fix is complete
	}
	if wait := t.awaitOtherGroups(tracked); wait.IsSet() {
		return wait
	}
	return t.awaitCanary(tracked, id, drains)
}

// awaitFailingFix returns a wait while the fix itself may be doing harm: a pod fails on one of its new nodes, or an evicted pod has
// no node since the commit.
func (t *Tracker) awaitFailingFix(group trackedGroup) condition.Condition {
	isFixed := map[string]bool{}
	for _, instance := range topology.ActiveInstances(group.Ref, t.in.Instances) {
		if node := t.node(instance.ID); node.Name != "" && !t.plan.old[instance.ID] {
			isFixed[node.Name] = true
		}
	}

	waits := t.describeWatches(func(id string, watch *Watch) bool {
		workload, wasEvicted := strings.CutPrefix(id, evictedPrefix)
		return wasEvicted && slices.ContainsFunc(t.workload(workload).failing, func(pod kube.Pod) bool {
			return isFixed[pod.Node] || (pod.Node == "" && !watch.Inherited)
		})
	})
	return condition.First(waits...)
}

// awaitOtherGroups returns a wait if another group has no instance left to replace, but its last replacement is not healthy
// yet. Such a worker group still counts as rolling, and blocks other worker groups only if quorate.dev/parallel-groups is used
// up.
func (t *Tracker) awaitOtherGroups(group trackedGroup) condition.Condition {
	var first condition.Condition
	rolling := 1
	for _, other := range t.plan.groups {
		if other.Ref == group.Ref || order.ComesLater(other.Role, group.Role) {
			continue
		}
		if other.ReplacesInstances {
			if other.RolloutStarted {
				rolling++
			}
			continue
		}

		wait := t.awaitGroupSize(other, 0)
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

// healthUnknown returns the condition for a Kubernetes API that could not be read. t.healthErr must be set.
func (t *Tracker) healthUnknown() condition.Condition {
	return condition.Of(condition.HealthUnknown, "why", printable.WithoutDialErrors(t.healthErr.Error()))
}

// replacementBlockers returns the conditions that block the replacement of the instance, most urgent first. For the zero
// instance, it returns those that block any replacement.
func (t *Tracker) replacementBlockers(instance topology.Instance) []condition.Condition {
	fromEarlierCommit := t.isFromEarlierCommit(instance)
	isolated := t.workerFailuresAreIsolated()
	return t.describeWatches(func(id string, watch *Watch) bool {
		other := t.instances[id]
		switch {
		case fromEarlierCommit && (watch.Inherited || t.isFromEarlierCommit(other)):
			return false // damage from an earlier commit does not block its own fix
		case id == instance.ID && (watch.Problem.Node || t.isUnvalidated(id)):
			return false // an unready instance does not block its own replacement
		case other.Role == topology.Worker && watch.Problem.Node && isolated:
			return false // it counts against its group's maxUnavailable
		}
		return !t.isBootingWorker(id)
	})
}

// isAnyReplacementBlocked reports whether something blocks the replacement of every instance.
func (t *Tracker) isAnyReplacementBlocked() bool {
	return len(t.replacementBlockers(topology.Instance{})) > 0
}

// isBootingWorker reports whether the instance is a new worker that is still within its time limit, and is not validated yet: it
// has not been seen healthy several times in a row. On a cluster with an autoscaler there always is one, so it must not block a
// rollout.
func (t *Tracker) isBootingWorker(id string) bool {
	return t.isUnvalidated(id) && t.instances[id].Role == topology.Worker && !t.isOverdue(id)
}

// workerFailuresAreIsolated reports whether at most one worker, or one in twenty, is not ready. That happens in any cluster.
// More failures suggest that the rollout is the cause.
func (t *Tracker) workerFailuresAreIsolated() bool {
	workers := 0
	failed := 0
	for id, instance := range t.instances {
		if instance.Role == topology.Worker && !t.isBootingWorker(id) {
			workers++
			if t.problems[id].Node {
				failed++
			}
		}
	}
	return failed <= max(1, workers/20) && failed < workers
}

// describeWatches returns a condition for each watch that include selects, most urgent first. A watch tracks one subject (an
// instance, workload, addon or check) that is new or has failed, until it is healthy.
func (t *Tracker) describeWatches(include func(id string, watch *Watch) bool) []condition.Condition {
	var waits []condition.Condition
	for _, id := range slices.Sorted(maps.Keys(t.Record.Watches)) {
		if include(id, t.Record.Watches[id]) {
			waits = append(waits, t.describeWatch(id))
		}
	}

	urgency := []condition.MessageID{condition.HealthRegressed, condition.CheckUnknown, condition.HealthPending, condition.Validating}
	slices.SortStableFunc(waits, func(a, b condition.Condition) int {
		return cmp.Compare(slices.Index(urgency, a.MessageID), slices.Index(urgency, b.MessageID))
	})
	return waits
}

// describeWatch returns the state of a watched subject as a condition: validating, unknown, overdue, or failing within its
// time limit.
func (t *Tracker) describeWatch(id string) condition.Condition {
	problem, failing := t.problems[id]
	since, until := t.timeLimit(id)
	switch {
	case !failing:
		return condition.Of(condition.Validating,
			"what", strings.TrimPrefix(id, evictedPrefix),
			"count", t.Record.Watches[id].Successes,
			"needed", requiredSuccesses,
		)
	case problem.Unknown:
		return condition.Of(condition.CheckUnknown, "why", problem.Long(), "id", problem.IgnoreAs).WithSince(since)
	case t.isOverdue(id):
		return condition.Of(condition.HealthRegressed, "why", problem.Long(), "id", problem.IgnoreAs).WithSince(since)
	}
	return condition.Of(condition.HealthPending, "why", problem.Long()).WithPeriod(since, until)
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

// IsValidated reports whether an instance counts as capacity: it predates the rollout, or has been validated since.
func (t *Tracker) IsValidated(id string) bool { return !t.Record.Active || !t.isUnvalidated(id) }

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
	return input.Validation{
		Unvalidated: t.StoreFailure.IsSet() || !t.isGroupValidated(group),
		Overdue:     overdue.Text,
		Instance:    overdue.Instance,
		Since:       overdue.Since,
		HaltCause:   halt.Long(),
		RollsBack:   halt.Exists() && !t.isHealthy(halt.Instance),
	}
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

// Finish marks the rollout as complete, and keeps only its hash and its baseline, the state of the cluster before it began. Call
// it when the plan is empty and there is nothing to wait for.
func (t *Tracker) Finish() {
	t.Record = Record{Digest: t.Record.Digest, Baseline: t.Record.Baseline}
}

// A Summary is how a cluster compares with its baseline.
type Summary struct {
	// Observed is false if Kubernetes was not asked, or did not answer.
	Observed bool
	// Problem is the worst regression, or the reason why health is unknown. It is zero if there is neither.
	Problem condition.Condition
	// Transient is set if the problem may end by itself: nothing has crashed, and no check is failing.
	Transient bool
	// FailingCheck is a check of quorate.yaml that passed before the latest rollout, and fails after it.
	FailingCheck condition.Condition
	// RolloutActive is set from the first step of a rollout until it is verified.
	RolloutActive bool
	// Warnings name what was failing before the rollout, and still is.
	Warnings []string
}

// Summarize returns how the cluster compares with its baseline. It ignores new instances that are still booting.
func (t *Tracker) Summarize() Summary {
	if t.healthErr != nil {
		return Summary{Problem: t.healthUnknown(), Transient: true, RolloutActive: t.Record.Active}
	}

	summary := Summary{Observed: t.IsTracking(), Warnings: t.warnings, RolloutActive: t.Record.Active}
	for _, id := range slices.Sorted(maps.Keys(t.problems)) {
		problem := t.problems[id]
		degraded := condition.Of(condition.Degraded, "why", problem.Long(), "id", problem.IgnoreAs)

		booting := problem.Starting && t.isRecentlyLaunched(id)
		transient := problem.Starting || problem.Unknown
		isWorst := !summary.Problem.IsSet() || (summary.Transient && !transient)
		if !booting && isWorst {
			summary.Problem = degraded
			summary.Transient = transient
		}

		isFailingCheck := strings.HasPrefix(id, checkPrefix) && !problem.Unknown
		if isFailingCheck && !t.Record.Active { // a rollout reports it by halting
			summary.FailingCheck = degraded
		}
	}
	return summary
}

// isRecentlyLaunched reports whether id is an instance that is newer than the baseline, and younger than its group's time limit.
func (t *Tracker) isRecentlyLaunched(id string) bool {
	instance := t.instances[id]
	isNew := instance.ID != "" && !t.Record.Baseline.Instances[id]
	return isNew && t.in.At.Sub(instance.Launched) < t.groupOf(instance).Limit
}
