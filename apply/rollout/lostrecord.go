package rollout

import (
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/topology"
)

// rebuildLostRecord corrects a new record if the groups' tags show that the rollout has begun already. The attempt is halted, but
// its nodes are still judged: they may have to be rolled back, and a revert replaces them first.
func (t *Tracker) rebuildLostRecord() {
	record := &t.Record

	for _, group := range t.plan.groups {
		began := findRolloutStart(t.in, group.Ref)
		if began.IsZero() || (group.Desired == 0 && IsEmpty(t.in, group.Ref)) {
			continue
		}

		record.Active = true
		record.Baseline.Rebuilt = true
		record.Touched[group.Ref] = true

		// The new nodes are validated again, and the bake time begins again.
		for _, instance := range t.in.InstancesOf(group.Ref) {
			if instance.Launched.Before(began) {
				continue
			}

			delete(record.Baseline.Instances, instance.ID)
			if t.checks.Bake > 0 {
				record.Canaries[group.Role] = &Canary{Group: group.Ref}
			}
		}

		original := t.in.ContentOf(group.Ref, t.in.MarksOf(group.Ref).RolledFrom.Version)
		if group.RolloutStarted && group.Template != original {
			delete(record.Baseline.Templates, group.Template)
		}
	}
}

// findRolloutStart returns when the unfinished rollout of a group began according to its tags, or zero.
func findRolloutStart(in input.Cluster, group topology.Ref) time.Time {
	marks := in.MarksOf(group)
	switch {
	case in.IsRolling(group):
		return marks.RolledFrom.At
	case marks.Round.IsSet():
		return marks.Round.At
	}
	return time.Time{}
}
