package backstop

import (
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// SyncLimitTags returns the writes that bring [topology.TagLimits] of each group up to date with the record. It returns none in a
// pause, when the operator may be working with kops.
func (r Record) SyncLimitTags(in input.Cluster) (writes []action.Action) {
	if in.Paused.Is(condition.Paused) || !in.HasUsablePlan() || in.Mode == input.ModeTeardown {
		return nil
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		if in.Plan.Change(ref).Effect == diff.Delete {
			continue
		}

		want := r.markLimits(in, ref)
		have, isTagged := in.Facts.Marks[ref].Other[topology.TagLimits]
		switch {
		case want.IsSet() && want.String() != have:
			writes = append(writes, action.Mark{Group: group.Name, Key: topology.TagLimits, Value: want})
		case !want.IsSet() && isTagged:
			writes = append(writes, action.Unmark{Group: group.Name, Keys: []string{topology.TagLimits}})
		}
	}
	return writes
}

// markLimits returns the value of a group's tag. It is zero for a group at rest, because kops would show the tag as a change.
func (r Record) markLimits(in input.Cluster, group topology.Ref) groupstatus.Round {
	if !in.Statuses[group].LostAt.IsZero() {
		return in.MarksOf(group).Round // it is all that is left of the attempt
	}

	replacement := r.Replacements[group]
	if !replacement.Ended.IsZero() && !in.Limits.Stopped[group].IsSet() {
		return groupstatus.Round{}
	}
	return groupstatus.Round{At: replacement.Began}
}
