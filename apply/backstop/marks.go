package backstop

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// CopyMark remembers a halt or a way back that has been written to a group's tags, because kops update cluster deletes them. It
// ignores other marks.
func (r *Record) CopyMark(mark action.Mark) {
	if mark.Key != topology.TagHalted && mark.Key != topology.TagRolledFrom {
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

// observeMarks forgets the marks of a group that is gone, or that an operator has rolled with kops.
func (r *Record) observeMarks(in Input) {
	for ref, copies := range r.Marks {
		_, exists := in.Have().Get(ref)
		isWiped := !topology.ParseMarks(in.Facts.Marks[ref]).RolledFrom.IsSet()
		wasRolledWithKops := isWiped && in.hasNodeOfWantedTemplate(ref)

		if !exists || len(copies) == 0 || wasRolledWithKops {
			delete(r.Marks, ref)
		}
	}
}

// hasNodeOfWantedTemplate reports whether the group has a ready node of the launch template that the manifests ask for.
func (in Input) hasNodeOfWantedTemplate(group topology.Ref) bool {
	if !in.HasUsablePlan() {
		return false
	}

	want, _ := topology.Find[topology.AutoScalingGroup](in.Proposed.Want, group)
	return slices.ContainsFunc(topology.ActiveInstances(group, in.Instances), func(instance topology.Instance) bool {
		return instance.Template == want.Template && in.isReady(instance)
	})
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
	}
	return writes
}
