package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
)

// updateWatches resets the watch of each failing subject, and counts a success for every other watch. It ends the watches that
// have enough successes or whose instance is gone.
func (t *Tracker) updateWatches() {
	record := &t.Record
	for id, problem := range t.problems {
		watch := record.Watches[id]
		if watch == nil || watch.Problem.Unknown != problem.Unknown { // the time in which it was unknown does not count against it
			watch = &Watch{Since: t.in.At}
		}
		watch.Successes = 0
		watch.Problem = problem
		record.Watches[id] = watch
	}

	for id, watch := range record.Watches {
		if _, failing := t.problems[id]; !failing {
			watch.Successes += t.weighObservation()
		}
		if watch.Successes >= requiredSuccesses && t.isUnvalidated(id) {
			record.Validated[id] = true
		}

		_, exists := t.instances[id]
		instanceGone := isInstance(id) && !exists
		if watch.Successes >= requiredSuccesses || instanceGone {
			delete(record.Watches, id)
		}
	}

	maps.DeleteFunc(record.Validated, func(id string, _ bool) bool { return t.instances[id].ID == "" })
}

// restartTimers restarts the time limits of all drains and of the matching watches. A watch tracks a subject that is new or has
// failed, until it is healthy.
func (t *Tracker) restartTimers(matches func(id string) bool) {
	for id, watch := range t.Record.Watches {
		if matches(id) {
			watch.Since = t.in.At
			watch.Successes = 0
		}
	}
	for _, drain := range t.Record.Removal.Drains {
		drain.FailingSince = time.Time{}
	}
}

// timeLimit returns when the time limit of a watched subject began, and when it ends. Workloads and checks get the longest
// limit among the groups that are rolling.
func (t *Tracker) timeLimit(id string) (since, until time.Time) {
	instance := t.instances[id]
	group := t.groupOf(instance)

	limit := group.Limit
	if !isInstance(id) && len(t.plan.groups) > 0 {
		limit = longestLimit(t.plan.groups)
	}

	// Outside a rollout, a failing subject has no watch.
	since = instance.Launched
	if watch := t.Record.Watches[id]; watch != nil && !watch.Since.IsZero() {
		since = watch.Since
	}

	if t.isUnvalidated(id) && instance.Template == group.Template {
		// The template's time limit is for joining. It never shortens the time of the pods on a node that has joined.
		if start := group.Trial.ReadySince(since); start.After(since) || t.problems[id].Node {
			since = start
		}
	}
	return since, since.Add(limit)
}

// longestLimit returns the longest time limit among the groups that are rolling, or among all if none is. groups must not be empty.
func longestLimit(groups []trackedGroup) time.Duration {
	rolling := slices.DeleteFunc(slices.Clone(groups), func(group trackedGroup) bool { return !group.RolloutStarted })
	if len(rolling) > 0 {
		groups = rolling
	}
	return slices.MaxFunc(groups, func(a, b trackedGroup) int { return cmp.Compare(a.Limit, b.Limit) }).Limit
}

// isOverdue reports whether the subject is failing and has exceeded its time limit. A subject whose state is unknown is never
// overdue.
func (t *Tracker) isOverdue(id string) bool {
	problem, failing := t.problems[id]
	if !failing || problem.Unknown {
		return false
	}

	// An instance is late from the same moment as in [input.Group.IsLate]. Otherwise its group would halt without a cause.
	_, until := t.timeLimit(id)
	return t.in.At.After(until) || (problem.Node && t.in.At.Equal(until))
}

// describeWatches returns a condition for each watch that include selects, most urgent first. A watch tracks one subject (an
// instance, workload, addon or check) that is new or has failed, until it is healthy.
func (t *Tracker) describeWatches(include func(id string, watch *Watch) bool) []condition.Condition {
	var included []string
	for id, watch := range t.Record.Watches {
		if include(id, watch) {
			included = append(included, id)
		}
	}
	slices.Sort(included)

	var waits []condition.Condition
	for _, id := range included {
		waits = append(waits, t.describeWatch(id))
	}
	return sortByUrgency(waits)
}

func sortByUrgency(waits []condition.Condition) []condition.Condition {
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
