package rollout

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/topology"
)

// findCauses finds, for each rolling group, the evidence against its new nodes that rolls it back. A group that has halted
// keeps its recorded cause.
func (t *Tracker) findCauses() {
	for _, group := range t.plan.groups {
		if !group.RolloutStarted {
			continue
		}

		cause := t.findInstanceCause(group)
		t.overdue[group.Ref] = cause
		if group.Halted {
			continue
		}

		if !cause.Exists() {
			cause = t.findWorkloadCause(group)
		}
		t.Record.Causes[group.Ref] = cause
	}

	maps.DeleteFunc(t.Record.Causes, func(_ topology.Ref, c Cause) bool { return !c.Exists() })
}

// findInstanceCause returns a cause if more of the group's new instances are overdue than healthy, which points to the launch
// template. One bad instance beside a good one is more likely bad hardware.
func (t *Tracker) findInstanceCause(group trackedGroup) Cause {
	var overdue []string
	healthy := 0
	for _, instance := range topology.ActiveInstances(group.Ref, t.in.Instances) {
		isNew := instance.Template == group.Template && !t.Record.Baseline.Instances[instance.ID]
		if !isNew {
			continue
		}

		_, failing := t.problems[instance.ID]
		switch {
		case t.isOverdue(instance.ID):
			overdue = append(overdue, instance.ID)
		case t.Record.Validated[instance.ID] && !failing:
			healthy++
		}
	}
	if len(overdue) <= healthy {
		return Cause{}
	}

	id := slices.Min(overdue)
	since, _ := t.timeLimit(id)
	return Cause{Problem: t.problems[id], Instance: id, Since: since}
}

// RecordRefusal keeps AWS's reason for refusing a group's launch template, which is too long for the tag of its halt.
func (t *Tracker) RecordRefusal(group topology.Ref, why string) {
	t.Record.Causes[group] = Cause{Problem: Problem{Text: why, Short: why}}
}

// RecordRollbackRefusal adds AWS's reason for refusing the earlier launch template to the cause of a group's halt.
func (t *Tracker) RecordRollbackRefusal(group topology.Ref, why string) {
	refusal := "AWS refuses the rollback: " + why

	cause := t.Record.Causes[group]
	if cause.Exists() {
		cause.Text += "; " + refusal
	} else {
		cause.Problem = Problem{Text: refusal, Short: refusal}
	}
	t.Record.Causes[group] = cause
}
