package controlplane

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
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
	return r.BeginDespiteHalt(ctx, group)
}

// BeginDespiteHalt is [Run.Begin] for a group that only gets its template now.
func (r *Run) BeginDespiteHalt(ctx context.Context, group topology.AutoScalingGroup) error {
	if !r.Plan.Change(group.Ref()).MovesPin() && group.Role != topology.ControlPlane {
		return nil
	}
	live, err := r.Writer.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	marks := r.ReadMarks(group.Ref(), live.Marks)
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
	for _, group := range slices.SortedFunc(maps.Keys(r.Marks), topology.CompareRefs) {
		if halt := r.ReadMarks(group, r.Marks[group]).Halt; reason.Code == "" && halt.Set() {
			reason = condition.Of(condition.RollHaltedBefore, "group", group, "confirm", RetryHalt(r.Confirmations, group, halt).ID)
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

// maxHaltAddons fit into a tag beside the rest of the mark.
const maxHaltAddons = 16

// halt writes the mark; everything else follows from it.
func (r *Run) halt(ctx context.Context, j Judgement) error {
	image, err := r.Writer.ImageOf(ctx, j.Group.LaunchTemplate, j.Facts.Pinned)
	if err != nil {
		return err
	}
	pinned, _ := topology.Find[topology.AutoScalingGroup](r.Have, j.Group.Ref())
	mark := j.Facts.HaltMark(j.Advice, image)
	mark.Digest = pinned.Template
	addons := r.Validator.ChangedAddons()
	mark.Addons = hashAddons(r.Have, addons[:min(len(addons), maxHaltAddons)])
	return r.Writer.Mark(ctx, j.Group.Name, topology.TagHalted, mark)
}

// ReadMarks leaves out a halt that has ended, and the repairs of other manifests: a commit may have fixed their cause.
func (in Input) ReadMarks(group topology.Ref, tags topology.Tags) repair.Marks {
	marks := repair.Read(tags)
	if marks.Halt == in.EndedHalts[group] {
		marks.Halt = repair.Mark{}
	}
	if marks.Ended.Digest != in.Digest {
		marks.Ended = repair.Mark{}
	}
	return marks
}

// RetryHalt is the request that ends a halt although nothing that failed has changed.
func RetryHalt(scope confirm.Scope, group topology.Ref, halt repair.Mark) confirm.Request {
	return scope.Request(confirm.Retry, "retry the halted rollout of "+group.String(), group, halt.Digest, halt.At.Unix())
}

// HasFix reports whether the manifests have changed what failed: the group's template, or an addon of that rollout.
func HasFix(want topology.Topology, group topology.Ref, halt repair.Mark) bool {
	wanted, stays := topology.Find[topology.AutoScalingGroup](want, group)
	switch {
	case !stays:
		return true
	case wanted.BootFilesPending != "":
		return false // its template is not known yet
	case wanted.Template != halt.Digest:
		return true
	case halt.Addons == "":
		return false
	}
	wantedAddons := strings.Split(hashAddons(want, slices.Collect(maps.Keys(diff.AddonHashes(want)))), ",")
	return slices.ContainsFunc(strings.Split(halt.Addons, ","), func(hash string) bool { return !slices.Contains(wantedAddons, hash) })
}

// hashAddons has a short hash of each named addon with its content.
func hashAddons(t topology.Topology, names []string) string {
	contents := diff.AddonHashes(t)
	var hashes []string
	for _, name := range names {
		if contents[name] != "" {
			hashes = append(hashes, fmt.Sprintf("%.2x", sha256.Sum256([]byte(name+" "+contents[name]))))
		}
	}
	return strings.Join(hashes, ",")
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
	setAside := p.Paused.Code != "" && p.mine.joined.SetAside && !p.facts.Leaving
	if setAside || p.waitsForPause(p.group, repair.Read(p.status.facts.Groups[p.group.Name].Marks)) {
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
