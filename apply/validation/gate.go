package validation

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// MayReplace returns the zero condition if the replacement of an instance may begin, and otherwise what it waits for.
// drains is false for an action that evicts nothing, such as detaching the instance or pinning its group.
func (t *Tracker) MayReplace(group topology.Ref, id string, drains bool) condition.Condition {
	if t.in.Err != nil {
		return t.unknown()
	}
	m := t.instances[id]
	g := t.group(group)
	if waits := t.blockers(m); len(waits) > 0 {
		return waits[0]
	}
	if t.isLeftover(m) && len(t.problems) > 0 {
		return condition.Condition{} // this may be the fix, and no canary can succeed before it is complete
	}
	if wait := t.awaitOtherGroups(g); wait.Code != "" {
		return wait
	}
	return t.awaitCanary(g, id, drains)
}

// awaitOtherGroups waits for groups that have left the plan, and whose last replacement is not healthy yet. Worker groups still
// count as rolling then, and only hold up others if quorate.dev/parallel-groups is used up.
func (t *Tracker) awaitOtherGroups(g Group) condition.Condition {
	var first condition.Condition
	rolling := 1
	for _, other := range t.in.Groups {
		switch wait := t.shortage(other, 0); {
		case other.Ref == g.Ref:
		case other.Replaces:
			if other.Begun {
				rolling++
			}
		case wait.Code == "":
		case other.Role != topology.Worker || g.Role != topology.Worker:
			return wait
		default:
			if rolling++; first.Code == "" {
				first = wait
			}
		}
	}
	if rolling <= g.Parallel {
		return condition.Condition{}
	}
	return first
}

func (t *Tracker) unknown() condition.Condition {
	return condition.Of(condition.HealthUnknown, "why", printable.WithoutDialErrors(t.in.Err.Error()))
}

// blockers are the watches that keep the instance from being replaced, those that need a person first.
func (t *Tracker) blockers(m topology.Instance) []condition.Condition {
	leftover := t.isLeftover(m)
	isolated := t.workerFailuresAreIsolated()
	return t.describeWatches(func(id string, w *Watch) bool {
		switch other := t.instances[id]; {
		case leftover && (w.Inherited || t.isLeftover(other)), id == m.ID && (w.Problem.Node || t.isStarting(id)):
			return false
		case other.Role == topology.Worker && w.Problem.Node && isolated:
			return false // its group's budget counts it as unavailable
		}
		return !t.isBootingWorker(id)
	})
}

// isBootingWorker is true for a new worker that still has time. On a cluster with an autoscaler there always is one.
func (t *Tracker) isBootingWorker(id string) bool {
	return t.isStarting(id) && t.instances[id].Role == topology.Worker && !t.isOverdue(id)
}

// workerFailuresAreIsolated reports that no more than one worker, or one in twenty, has stopped being ready. That happens to
// any cluster; more suggests that the rollout is the cause.
func (t *Tracker) workerFailuresAreIsolated() bool {
	workers := 0
	failed := 0
	for id, m := range t.instances {
		if m.Role == topology.Worker && !t.isBootingWorker(id) {
			workers++
			if t.problems[id].Node {
				failed++
			}
		}
	}
	return failed <= max(1, workers/20) && failed < workers
}

func (t *Tracker) describeWatches(include func(id string, w *Watch) bool) []condition.Condition {
	var waits []condition.Condition
	for _, id := range slices.Sorted(maps.Keys(t.Record.Watches)) {
		if include(id, t.Record.Watches[id]) {
			waits = append(waits, t.describeWatch(id))
		}
	}
	urgency := []condition.Code{condition.HealthRegressed, condition.CheckUnknown, condition.HealthPending, condition.Validating}
	slices.SortStableFunc(waits, func(a, b condition.Condition) int {
		return cmp.Compare(slices.Index(urgency, a.Code), slices.Index(urgency, b.Code))
	})
	return waits
}

func (t *Tracker) describeWatch(id string) condition.Condition {
	p, failing := t.problems[id]
	since, until := t.deadline(id)
	switch {
	case !failing:
		return condition.Of(condition.Validating, "what", strings.TrimPrefix(id, evictedPrefix), "count", t.Record.Watches[id].Successes, "needed", requiredSuccesses)
	case p.Unknown:
		return condition.Of(condition.CheckUnknown, "why", p.Long(), "id", p.IgnoreAs).Begun(since)
	case t.isOverdue(id):
		return condition.Of(condition.HealthRegressed, "why", p.Long(), "id", p.IgnoreAs).Begun(since)
	}
	return condition.Of(condition.HealthPending, "why", p.Long()).Lasting(since, until)
}

// shortage waits until a group has least validated instances, and, if it was rolled, as many as it had before. An
// autoscaler may have lowered that number since; what it has added does not count.
func (t *Tracker) shortage(g Group, least int) condition.Condition {
	members := topology.Members(g.Ref, t.in.Instances)
	starting := slices.DeleteFunc(slices.Clone(members), func(m topology.Instance) bool { return !t.isStarting(m.ID) })
	needed := max(least, min(g.Desired, t.Record.Groups[g.Ref]))
	have := len(members) - len(starting)
	if have >= needed || g.Role == topology.Bastion {
		return condition.Condition{}
	}
	if wait := t.AwaitNewInstances(g.Ref); wait.Code != "" {
		return wait
	}
	return condition.Of(condition.GroupShort, "group", g.Ref, "count", have, "least", needed).On(g.Ref)
}

// AwaitNewInstances says what the new instances of a group still lack; zero if all of them have passed.
func (t *Tracker) AwaitNewInstances(group topology.Ref) condition.Condition {
	if t.in.Err != nil {
		return t.unknown()
	}
	if waits := t.describeWatches(func(id string, _ *Watch) bool { return t.isStarting(id) && t.instances[id].Group == group }); len(waits) > 0 {
		return waits[0].On(group)
	}
	return condition.Condition{}
}

// HasFailingPod reports whether a critical pod does not work on a new, ready node of the group.
func (t *Tracker) HasFailingPod(group topology.Ref) bool {
	for id, p := range t.problems {
		if !p.Node && t.isStarting(id) && t.instances[id].Group == group {
			return true
		}
	}
	return false
}

// awaitCanary holds back all but the first replacement of a role. Its own group may launch more instances meanwhile.
func (t *Tracker) awaitCanary(g Group, id string, drains bool) condition.Condition {
	c := t.Record.Canaries[g.Role]
	if c == nil {
		// The control plane is replaced one node at a time anyway, in an order that can change.
		first := slices.IndexFunc(t.in.Groups, func(other Group) bool { return other.Replaces && other.Role == g.Role })
		if first < 0 || t.in.Groups[first].Ref == g.Ref || g.Role == topology.ControlPlane {
			return condition.Condition{}
		}
		return condition.Of(condition.CanaryFirst)
	}
	if c.Group == g.Ref && (!drains || id == c.Instance) {
		return condition.Condition{}
	}
	return t.describeCanary(c)
}

func (t *Tracker) describeCanary(c *Canary) condition.Condition {
	switch {
	case c.Passed:
		return condition.Condition{}
	case c.HealthySince.IsZero():
		return condition.Of(condition.CanaryFirst)
	}
	return condition.Of(condition.CanaryBaking, "group", c.Group.Name, "time", t.Record.Bake).Lasting(c.HealthySince, c.HealthySince.Add(t.Record.Bake))
}

// IsValidated reports whether an instance may be counted on: it is older than the rollout, or has passed since.
func (t *Tracker) IsValidated(id string) bool { return !t.Record.Active || !t.isStarting(id) }

// IsHealthy reports whether an instance has passed, and has not failed since.
func (t *Tracker) IsHealthy(id string) bool { return t.IsValidated(id) && t.Record.Watches[id] == nil }

// IsGroupValidated reports whether a group's template has proven itself, so that the way back may be forgotten.
func (t *Tracker) IsGroupValidated(ref topology.Ref) bool {
	if !t.Record.Active {
		return true
	}
	g := t.group(ref)
	if c := t.Record.Canaries[g.Role]; c != nil && c.Group == ref && !c.Passed {
		return false
	}
	return t.in.Err == nil && len(t.blockers(topology.Instance{})) == 0 && t.shortage(g, 0).Code == ""
}

// Overdue returns what is wrong with the template that a group is pinned to now; zero if nothing is, or there still is time.
func (t *Tracker) Overdue(group topology.Ref) Cause { return t.overdue[group] }

// HaltCause returns why a group's roll has halted; zero if it halted for another reason.
func (t *Tracker) HaltCause(group topology.Ref) Cause { return t.Record.Causes[group] }

// Waits returns what keeps a rollout whose plan has been carried out from being complete.
func (t *Tracker) Waits() []condition.Condition {
	if !t.Record.Active {
		return nil
	}
	if t.in.Err != nil {
		return []condition.Condition{t.unknown()}
	}
	waits := t.describeWatches(func(id string, _ *Watch) bool { return !t.isBootingWorker(id) })
	for _, g := range t.in.Groups {
		waits = append(waits, t.shortage(g, g.Min))
	}
	for _, role := range slices.Sorted(maps.Keys(t.Record.Canaries)) {
		if c := t.Record.Canaries[role]; !c.HealthySince.IsZero() {
			waits = append(waits, t.describeCanary(c))
		}
	}
	return slices.DeleteFunc(waits, func(c condition.Condition) bool { return c.Code == "" })
}

// Finish ends the rollout. The caller has found the plan empty, and nothing to wait for.
func (t *Tracker) Finish() {
	t.Record = Record{Digest: t.Record.Digest, Baseline: t.Record.Baseline}
}

// A Summary is how a cluster compares with its baseline.
type Summary struct {
	// Observed is false if Kubernetes was not asked, or did not answer.
	Observed bool
	// Problem is the worst thing that has got worse, or why that is unknown; zero if there is none.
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

// Summarize leaves out instances that are booting.
func (t *Tracker) Summarize() Summary {
	if t.in.Err != nil {
		return Summary{Problem: t.unknown(), Transient: true, RolloutActive: t.Record.Active}
	}
	s := Summary{Observed: true, Warnings: t.warnings, RolloutActive: t.Record.Active}
	for _, id := range slices.Sorted(maps.Keys(t.problems)) {
		p := t.problems[id]
		m := t.instances[id]
		booting := p.Starting && m.ID != "" && !t.Record.Baseline.Instances[id] && t.in.At.Sub(m.Launched) < t.groupOf(m).Limit
		if transient := p.Starting || p.Unknown; !booting && (s.Problem.Code == "" || s.Transient && !transient) {
			s.Problem = condition.Of(condition.Degraded, "why", p.Long(), "id", p.IgnoreAs)
			s.Transient = transient
		}
		if strings.HasPrefix(id, checkPrefix) && !p.Unknown && !t.Record.Active { // a rollout reports it by halting
			s.FailingCheck = condition.Of(condition.Degraded, "why", p.Long(), "id", p.IgnoreAs)
		}
	}
	return s
}
