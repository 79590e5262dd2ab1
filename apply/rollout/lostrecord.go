package rollout

import (
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/topology"
)

// rebuildLostRecord corrects a new record if the groups' tags show that the rollout has begun already. Otherwise what the rollout has
// broken would become its baseline, and a halt would end.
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
	case marks.Limits.Ended.IsZero():
		return marks.Limits.At
	}
	return time.Time{}
}

// blameRolloutForFailures takes the failing checks and workloads out of a rebuilt baseline, because nothing shows that they failed
// before. They can only halt the rollout. The failures of old nodes stay excused, so the loss of a record rolls nothing back.
func (t *Tracker) blameRolloutForFailures() {
	record := &t.Record

	for _, check := range t.checks.Results {
		delete(record.Baseline.Failing, check.id())
	}

	for workload := range record.Baseline.Ready {
		record.Evicted[workload] = t.workloads[workload].Wanted
		record.Moving[workload] = true
	}
	record.Baseline.Ready = nil
}
