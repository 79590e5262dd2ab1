package rollout

import (
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/topology"
)

// rebuild corrects a new record if the groups' tags show that the rollout has begun already. The attempt is halted, but
// its nodes are still assessed: they may have to be rolled back, and a revert replaces them first.
func (r *Record) rebuild(v *view) {
	for _, group := range v.plan.groups {
		began := findRolloutStart(v.in, group.Ref)
		if began.IsZero() || (group.Desired == 0 && IsEmpty(v.in, group.Ref)) {
			continue
		}

		r.Active = true
		r.Baseline.Rebuilt = true
		r.Touched[group.Ref] = true

		// The new nodes are validated again, and the bake time begins again.
		for _, instance := range v.in.InstancesOf(group.Ref) {
			if instance.Launched.Before(began) {
				continue
			}

			delete(r.Baseline.Instances, instance.ID)
			if v.checks.Bake > 0 {
				r.Canaries[group.Role] = &Canary{Group: group.Ref}
			}
		}

		original := v.in.ContentOf(group.Ref, v.in.MarksOf(group.Ref).RolledFrom.Version)
		if group.RolloutStarted && group.Template != original {
			delete(r.Baseline.Templates, group.Template)
		}
	}
}

// findRolloutStart returns when the unfinished rollout of a group began according to its tags, or zero.
func findRolloutStart(in input.Cluster, group topology.Ref) time.Time {
	marks := in.MarksOf(group)
	switch {
	case in.HasUnfinishedRollout(group):
		return marks.RolledFrom.At
	case marks.Round.IsSet():
		return marks.Round.At
	}
	return time.Time{}
}
