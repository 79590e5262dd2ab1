package input

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// HaltOf says whether the attempt of a group has halted. It returns the condition with which steps wait for that, or zero.
func (in Cluster) HaltOf(group topology.Ref) condition.Condition {
	status := in.Statuses[group]
	marks := in.ReadMarks(group, status.RestoreHalt(in.Facts.Marks[group]))

	switch {
	case marks.IsHalted:
		return condition.Of(condition.RollStillHalted, "group", group, "confirm", RetryHalt(in.Confirmations, group, marks.Halt).ID)
	case !status.LostAt.IsZero():
		retry := RetryLostAttempt(in.Confirmations, status)
		return condition.Of(condition.RecordLost, "group", group, "confirm", retry.ID).WithSince(status.LostAt)
	}
	return condition.Condition{}
}

// ListHalted returns the groups whose attempts have halted, sorted.
func (in Cluster) ListHalted() []topology.Ref {
	groups := slices.AppendSeq(slices.Collect(maps.Keys(in.Facts.Marks)), maps.Keys(in.Statuses))
	return topology.SortRefs(slices.DeleteFunc(groups, func(group topology.Ref) bool { return !in.HaltOf(group).IsSet() }))
}

// Halt returns the first halt of any group, or zero. No group may roll during one.
func (in Cluster) Halt() condition.Condition {
	if halted := in.ListHalted(); len(halted) > 0 {
		return in.HaltOf(halted[0])
	}
	return condition.Condition{}
}

// followsHalt reports whether a group has been rolled back for the halt of another.
func (in Cluster) followsHalt(group topology.Ref) bool {
	return in.IsRolledBack(group) && !in.MarksOf(group).IsHalted && !in.IsRevert(group) && in.Halt().IsSet()
}

// RetryHalt returns what a user must confirm to end a halt without a change to the manifests.
func RetryHalt(scope confirm.Scope, group topology.Ref, halt groupstatus.Halt) confirm.Request {
	return scope.Request(
		confirm.Retry,
		"retry the halted rollout of "+group.String(),
		group.String(),
		halt.Digest,
		confirm.TimeFact(halt.At),
	)
}

// RetryLostAttempt returns what a user must confirm to continue the attempts that have lost their record. They share one ID.
func RetryLostAttempt(scope confirm.Scope, status groupstatus.Status) confirm.Request {
	return scope.Request(confirm.Retry, "continue the rollout without its record", "lost", confirm.TimeFact(status.LostAt))
}

// IsFromAttempt reports whether an instance has a later launch template than the one that its group would roll back to.
func (in Cluster) IsFromAttempt(instance topology.Instance) bool {
	from := in.MarksOf(instance.Group).RolledFrom.Version
	return topology.IsNewerTemplateVersion(instance.TemplateVersion, from) && instance.Template != in.ContentOf(instance.Group, from)
}

// isKeptInRollback reports whether a rollback must leave an instance alone. It undoes only what came after the last good template,
// and in a group with drainAndTerminate: false only the template that has failed.
func (in Cluster) isKeptInRollback(instance topology.Instance) bool {
	group := instance.Owner()
	halt := in.MarksOf(group).Halt
	failedContent := cmp.Or(in.ContentOf(group, halt.Version), halt.Digest)
	if instance.Template == failedContent {
		return false
	}

	hasGoodContent := instance.Template == in.ContentOf(group, halt.LastGoodVersion)
	awaitsEarlierRollout := topology.IsNewerTemplateVersion(halt.LastGoodVersion, instance.TemplateVersion) && !hasGoodContent
	return in.Rolling[group].Held || awaitsEarlierRollout
}

func (in Cluster) listKeptInRollback(group topology.Ref) (ids []string) {
	for _, instance := range in.InstancesOf(group) {
		if in.isKeptInRollback(instance) {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}

// HasUnfinishedRollout reports whether a group is rolling or halted, and not held. A held group keeps the mark of its rollout until
// it has a new node, which may take weeks.
func (in Cluster) HasUnfinishedRollout(group topology.Ref) bool {
	return in.MarksOf(group).RolledFrom.IsSet() && len(in.Plan.Held[group]) == 0
}
