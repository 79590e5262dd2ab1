package controlplane

import (
	"context"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Groups has the calls by which a roll or a repair changes an Auto Scaling group, also one of workers.
type Groups interface {
	// Group is the group as it is now.
	Group(ctx context.Context, name string) (Group, error)
	// Mark writes a mark on a group, and Unmark takes marks away. Its instances do not get them.
	Mark(ctx context.Context, group, key string, value repair.Mark) error
	Unmark(ctx context.Context, group string, keys []string) error
	// KeepBootFiles saves what the group boots from until now, so that it can go back to that version.
	KeepBootFiles(ctx context.Context, group topology.Ref, version string) error
	// Settle writes the settings of a group, and pins it to the wanted template.
	Settle(ctx context.Context, group topology.AutoScalingGroup) error
	// StepBack pins a group to the version that worked.
	StepBack(ctx context.Context, group, version string) error
	// ImageOf is the AMI of a template version; empty if that is not known.
	ImageOf(ctx context.Context, template topology.Ref, version string) (string, error)
}

// Begin comes before everything that a roll does to a group. It returns an error while the cluster is halted or paused, or
// an irreversible rollout is not confirmed. Otherwise it writes down which template version the group used until now.
func (r *Run) Begin(ctx context.Context, group topology.AutoScalingGroup) error {
	if err := r.MayRoll(); err != nil {
		return err
	}
	if !r.Plan.Change(group.Ref()).MovesPin() && group.Role != topology.ControlPlane {
		return nil
	}
	live, err := r.Writer.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	marks := repair.Read(live.Marks, r.Digest)
	if r.waitsForPause(group, marks) {
		return r.Pausing()
	}
	if !live.Templated || !r.Plan.Change(group.Ref()).MovesPin() && marks.From.Set() {
		return nil
	}
	return r.recordRollout(ctx, group, live.Pinned, marks.From)
}

// MayRoll is an error while nothing rolls in this run. A halt of a group that could not be checked counts by what the plan
// was made from.
func (r *Run) MayRoll() error {
	reason := r.haltReason
	for _, tags := range r.Marks {
		if reason.Code == "" && repair.Read(tags, r.Digest).Halt.Set() {
			reason = condition.Of(condition.RollHaltedBefore)
		}
	}
	if reason.Code == "" {
		return nil
	}
	return &condition.WaitError{Reason: reason, Idle: true}
}

// Halted reports that only an author can resume rolls.
func (r *Run) Halted() bool { return r.halted }

func (r *Run) hold(reason condition.Condition) {
	if r.haltReason.Code == "" {
		r.haltReason = reason
	}
}

// holdFor remembers for the steps of this run what was found about a group.
func (r *Run) holdFor(j Judgement) {
	switch {
	case j.Advice.Verb == repair.Halt:
		r.hold(j.Advice.Reason)
	case j.Facts.Marks.Halt.Set():
		r.hold(j.Advice.Reason)
		r.halted = true
	}
}

// halt writes the mark; everything else follows from it.
func (r *Run) halt(ctx context.Context, j Judgement) error {
	image, err := r.Writer.ImageOf(ctx, j.Group.LaunchTemplate, j.Facts.Pinned)
	if err != nil {
		return err
	}
	return r.Writer.Mark(ctx, j.Group.Name, topology.TagHalted, j.Facts.HaltMark(j.Advice, image))
}

// Pausing is what a step waits for while the cluster is paused.
func (r *Run) Pausing() error {
	return &condition.WaitError{Reason: r.Paused, Idle: true}
}

// waitsForPause reports that the cluster is paused, and the roll of the group has not begun. One that has goes on until the
// group is whole; the instances of workers, until none is half-way.
func (r *Run) waitsForPause(group topology.AutoScalingGroup, marks repair.Marks) bool {
	if r.Paused.Code == "" {
		return false
	}
	if marks.From.Set() { // another template, or the end of the successor, would be the roll of a later commit
		old, _ := r.old(group.Ref())
		return group.Role == topology.ControlPlane && (r.Plan.Change(group.Ref()).MovesPin() || old.Launched.After(marks.From.At))
	}
	return group.Role == topology.ControlPlane || r.Plan.Change(group.Ref()).MovesPin()
}

// haltedOrPaused is why nothing of the group may be replaced now, because the cluster is halted, or paused before the roll of the
// group began.
func (p *replacement) haltedOrPaused() error {
	if err := p.MayRoll(); err != nil || p.mine.Group.IsZero() {
		return err
	}
	if p.waitsForPause(p.group, repair.Read(p.status.facts.Groups[p.group.Name].Marks, p.Digest)) {
		return p.Pausing()
	}
	return nil
}

// rolls reports that a roll that may go on is about to replace the instances of the group anyway.
func (r *Run) rolls(group topology.AutoScalingGroup, marks repair.Marks) bool {
	halts := marks.Halt.Set() || r.MayRoll() != nil
	replaces := r.Plan.Change(group.Ref()).Effect == diff.Roll || r.Plan.ReplacesMembersOf(group.Ref())
	return replaces && !halts && !r.waitsForPause(group, marks)
}
