package backstop

import (
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// maxTaggedReasons is how many reasons fit into [topology.TagLimits] beside its other fields.
const maxTaggedReasons = 8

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
		have, isTagged := in.Facts.Marks[ref][topology.TagLimits]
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
func (r Record) markLimits(in input.Cluster, group topology.Ref) topology.Mark {
	replacement := r.Replacements[group]
	if !replacement.Ended.IsZero() && !in.Limits.Stopped[group].IsSet() {
		return topology.Mark{}
	}

	var reasons []string
	for _, reason := range replacement.Reasons[:min(len(replacement.Reasons), maxTaggedReasons)] {
		reasons = append(reasons, hashReason(reason))
	}

	mark := topology.Mark{
		At:       replacement.Began,
		Ended:    replacement.Ended,
		Digest:   replacement.Change,
		Reasons:  strings.Join(reasons, ","),
		Instance: replacement.Canary,
		Count:    replacement.Replaced,
	}

	// A trial that has used no time is left out. Its start may move in every reconcile.
	trial := r.Trials[group]
	start := trial.Since.Add(trial.Excused)
	hasUsedTime := !start.Equal(trial.SuspendedAt)
	if hasUsedTime && !trial.Proven && trial.Template == in.CommittedGroup(group).Template {
		mark.Version = trial.Version
		mark.Trial = start
		mark.Suspended = trial.SuspendedAt
	}
	return mark
}

// recoverLimits reads the groups' tags into a record that has lost them.
func (r *Record) recoverLimits(in input.Cluster) {
	for group, tags := range in.Facts.Marks {
		mark := topology.ParseMarks(tags).Limits
		if !mark.IsSet() {
			continue
		}

		replacement := Replacement{
			Began:    mark.At,
			Ended:    mark.Ended,
			Change:   mark.Digest,
			Reasons:  strings.Split(mark.Reasons, ","),
			Canary:   mark.Instance,
			Replaced: mark.Count,
		}
		for _, instance := range listMembers(in, group) {
			if instance.Launched.Before(mark.At) {
				replacement.Originals = append(replacement.Originals, instance.ID)
			}
		}
		setEntry(&r.Replacements, group, replacement)

		if !mark.Trial.IsZero() {
			setEntry(&r.Trials, group, Trial{Version: mark.Version, WrittenAt: mark.At, Since: mark.Trial, SuspendedAt: mark.Suspended})
		}
	}
}

// hashReason shortens the reason for a replacement to fit into a tag. A hash is returned as it is.
func hashReason(reason string) string {
	const hashLength = 6
	if len(reason) <= hashLength {
		return reason
	}
	return hashValues(reason)[:hashLength]
}
