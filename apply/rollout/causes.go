package rollout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// updateCauses records, for each rolling group, the evidence against its new nodes that rolls it back. A group that has halted
// keeps its cause.
func (r *Record) updateCauses(a *assessment) {
	for _, group := range a.plan.groups {
		if group.RolloutStarted && !group.Halted {
			r.Causes[group.Ref] = cmp.Or(a.findInstanceCause(group), a.findWorkloadCause(group))
		}
	}

	maps.DeleteFunc(r.Causes, func(_ topology.Ref, c Cause) bool { return !c.Exists() })
}

// findInstanceCause returns a cause if more of the group's new instances are overdue than healthy, which points to the launch
// template.
//
// If the first new node never becomes Ready, that is 1 against 0, and the group rolls back. If the tenth does not, after 9 have been
// validated, it is more likely bad hardware. A rollback would drain those 9 working nodes once more.
func (a *assessment) findInstanceCause(group trackedGroup) Cause {
	if !group.RolloutStarted || !a.record.Active {
		return Cause{}
	}

	var overdue []string
	healthy := 0
	for _, instance := range topology.ActiveInstances(group.Ref, a.in.Instances) {
		isNew := instance.Template == group.Template && !a.record.Baseline.Instances[instance.ID]
		if !isNew {
			continue
		}

		switch s := a.subjects[instance.ID]; {
		case s.isOverdue:
			overdue = append(overdue, instance.ID)
		case a.record.Validated[instance.ID] && !s.isFailing:
			healthy++
		}
	}
	if len(overdue) <= healthy {
		return Cause{}
	}

	first := a.subjects[slices.Min(overdue)]
	return Cause{Problem: first.Problem, Instance: first.id, Since: first.since}
}

// RecordRefusal keeps AWS's reason for refusing a group's launch template, which is too long for the tag of its halt.
func (r *Record) RecordRefusal(group topology.Ref, why string) {
	r.Causes[group] = Cause{Problem: Problem{Text: why, Short: why}}
}

// RecordRollbackRefusal adds AWS's reason for refusing the earlier launch template to the cause of a group's halt.
func (r *Record) RecordRollbackRefusal(group topology.Ref, why string) {
	refusal := "AWS refuses the rollback: " + why

	cause := r.Causes[group]
	if cause.Exists() {
		cause.Text += "; " + refusal
	} else {
		cause.Problem = Problem{Text: refusal, Short: refusal}
	}
	r.Causes[group] = cause
}
