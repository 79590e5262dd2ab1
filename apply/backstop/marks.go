package backstop

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// copiedTags are the marks that forbid something, or that a rollback needs.
var copiedTags = []string{topology.TagHalted, topology.TagRolledFrom, topology.TagTerminated}

// CopyMark remembers a halt, a way back or a count of repairs that has been written to a group's tags, because kops update cluster
// deletes them. It ignores other marks.
func (r *Record) CopyMark(mark action.Mark) {
	if !slices.Contains(copiedTags, mark.Key) {
		return
	}

	group := topology.AutoScalingGroup{Name: mark.Group}.Ref()
	if r.Marks[group] == nil {
		setEntry(&r.Marks, group, topology.Tags{})
	}
	r.Marks[group][mark.Key] = mark.Value.String()
}

// ForgetMarks drops the copies of marks. Save the record before the tags are deleted, or they are written again.
func (r *Record) ForgetMarks(unmark action.Unmark) {
	group := topology.AutoScalingGroup{Name: unmark.Group}.Ref()
	for _, key := range unmark.Keys {
		delete(r.Marks[group], key)
	}
}

// recoverMarks copies the groups' marks into a record that has lost them.
func (r *Record) recoverMarks(in input.Cluster) {
	for group, tags := range in.Facts.Marks {
		copies := maps.Clone(tags)
		maps.DeleteFunc(copies, func(key, _ string) bool { return !slices.Contains(copiedTags, key) })
		if len(copies) > 0 {
			setEntry(&r.Marks, group, copies)
		}
	}
}

// observeMarks forgets the marks of a group that is gone, or that an operator has rolled with kops.
func (r *Record) observeMarks(in Input) {
	for ref, copies := range r.Marks {
		_, exists := in.Have().Get(ref)
		if !exists || len(copies) == 0 || in.wasRolledWithKops(ref, topology.ParseMarks(copies)) {
			delete(r.Marks, ref)
		}
	}
}

// wasRolledWithKops reports whether a group has lost the tag of its rollout, and its nodes show that it no longer needs the saved
// marks.
func (in Input) wasRolledWithKops(group topology.Ref, saved topology.Marks) bool {
	isWiped := saved.RolledFrom.IsSet() && !topology.ParseMarks(in.Facts.Marks[group]).RolledFrom.IsSet()
	if !isWiped || !in.HasUsablePlan() {
		return false
	}

	// A node that the rollout has halted for may be Ready all the same, so only a later one proves the template.
	instances := topology.ActiveInstances(group, in.Instances)
	proofs := 0
	for _, instance := range instances {
		if instance.Template == in.CommittedGroup(group).Template && in.isReady(instance) && !instance.Launched.Before(saved.Halt.At) {
			proofs++
		}
	}

	if saved.Halt.IsSet() {
		return proofs > 0
	}
	return proofs > 0 && proofs == len(instances)
}

// RestoreMarks returns the writes of the marks that kops or an operator has deleted. It returns none in a pause, when the operator may
// be working with kops.
func (r Record) RestoreMarks(in input.Cluster) (writes []action.Action) {
	if in.Paused.Is(condition.Paused) {
		return nil
	}

	for _, group := range slices.SortedFunc(maps.Keys(r.Marks), topology.CompareRefs) {
		saved := topology.ParseMarks(r.Marks[group])
		found := topology.ParseMarks(in.Facts.Marks[group])

		if saved.Halt.IsSet() && !found.Halt.IsSet() {
			writes = append(writes, action.Mark{Group: group.Name, Key: topology.TagHalted, Value: saved.Halt})
		}
		if saved.RolledFrom.IsSet() && !found.RolledFrom.IsSet() {
			writes = append(writes, action.Mark{Group: group.Name, Key: topology.TagRolledFrom, Value: saved.RolledFrom})
		}
		if saved.Terminated.IsSet() && !found.Terminated.IsSet() {
			writes = append(writes, action.Mark{Group: group.Name, Key: topology.TagTerminated, Value: saved.Terminated})
		}
	}
	return writes
}
