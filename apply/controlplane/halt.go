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

// Groups has the calls with which a rollout or a repair changes an Auto Scaling group, of the control plane or of workers.
type Groups interface {
	// Group returns the current state of the named group.
	Group(ctx context.Context, name string) (Group, error)
	// Mark writes a mark, the record of a rollout or a repair, as a tag on a group, and Unmark removes such tags. The tags are
	// not propagated to instances.
	Mark(ctx context.Context, group, key string, value repair.Mark) error
	Unmark(ctx context.Context, group string, keys []string) error
	// ArchiveBootFiles saves the state store files that the group's instances now boot from, so that it can roll back to that
	// launch template version.
	ArchiveBootFiles(ctx context.Context, group topology.Ref, version string) error
	// UpdateGroup writes the group's desired settings, and sets (pins) the launch template version that it launches.
	UpdateGroup(ctx context.Context, group topology.AutoScalingGroup) error
	// RollBack pins a group to the last launch template version that worked.
	RollBack(ctx context.Context, group, version string) error
	// ImageOf returns the AMI of a launch template version; empty if it is unknown.
	ImageOf(ctx context.Context, template topology.Ref, version string) (string, error)
}

// BeginGroupRollout must be called before a rollout changes a group. It returns an error while the cluster is paused, or is
// halted: a failed rollout stops all others. It also does if the rollout cannot be undone and its commit is not known to be the
// newest. Otherwise it records the group's current launch template version for a rollback.
func (r *Run) BeginGroupRollout(ctx context.Context, group topology.AutoScalingGroup) error {
	if err := r.CheckRolloutAllowed(); err != nil {
		return err
	}
	return r.BeginGroupRolloutDespiteHalt(ctx, group)
}

// BeginGroupRolloutDespiteHalt records the group's current launch template version for a rollback, even while rollouts are
// halted. A pause still blocks it. It is for a group that gets its launch template now, but does not replace instances yet.
func (r *Run) BeginGroupRolloutDespiteHalt(ctx context.Context, group topology.AutoScalingGroup) error {
	if !r.Plan.Change(group.Ref()).ChangesTemplateVersion() && group.Role != topology.ControlPlane {
		return nil
	}
	live, err := r.Writer.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	marks := r.ReadMarks(group.Ref(), live.Marks)
	if r.isBlockedByPause(group, marks) {
		return r.PauseError()
	}
	if !live.UsesLaunchTemplate || !r.Plan.Change(group.Ref()).ChangesTemplateVersion() && marks.RolledFrom.IsSet() {
		return nil
	}
	return r.recordRollout(ctx, group, live.Pinned, marks.RolledFrom)
}

// CheckRolloutAllowed returns a [*condition.WaitError] if no rollout may proceed in this run. It also checks the halt tags that
// were read when the plan was made, so that a halt counts even if its group could not be observed.
func (r *Run) CheckRolloutAllowed() error {
	reason := r.haltReason
	for _, group := range slices.SortedFunc(maps.Keys(r.Marks), topology.CompareRefs) {
		if halt := r.ReadMarks(group, r.Marks[group]).Halt; reason.Code == "" && halt.IsSet() {
			reason = condition.Of(condition.RollStillHalted, "group", group, "confirm", RetryHalt(r.Confirmations, group, halt).ID)
		}
	}
	if reason.Code == "" {
		return nil
	}
	return &condition.WaitError{Reason: reason, Idle: true}
}

// Halted reports whether a rollout has halted, so that only an author can resume rollouts.
func (r *Run) Halted() bool { return r.halted }

// blockRollouts stops all rollouts for the rest of this run. The first reason is kept.
func (r *Run) blockRollouts(reason condition.Condition) {
	if r.haltReason.Code == "" {
		r.haltReason = reason
	}
}

// blockRolloutsIfHalted stops all rollouts for the rest of this run if the group has halted, or is about to.
func (r *Run) blockRolloutsIfHalted(j RepairDecision) {
	switch {
	case j.Advice.Verb == repair.Halt:
		r.blockRollouts(j.Advice.Reason)
	case j.Facts.Marks.Halt.IsSet():
		r.blockRollouts(j.Advice.Reason)
		r.halted = true
	}
}

// maxHaltAddons is how many addon hashes fit into the halt tag beside its other fields.
const maxHaltAddons = 16

// writeHaltMark tags the group as halted. The rollback and the block on other rollouts both follow from that tag.
func (r *Run) writeHaltMark(ctx context.Context, j RepairDecision) error {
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

// ReadMarks parses the marks in a group's tags. It drops a halt that a commit or a confirmed retry has ended. It also drops the
// record of terminations if the manifests have changed since, because a commit may have fixed their cause.
func (in Input) ReadMarks(group topology.Ref, tags topology.Tags) repair.Marks {
	marks := repair.ParseMarks(tags)
	if marks.Halt == in.EndedHalts[group] {
		marks.Halt = repair.Mark{}
	}
	if marks.Terminated.Digest != in.Digest {
		marks.Terminated = repair.Mark{}
	}
	return marks
}

// RetryHalt returns what a user must confirm to end a halt without a change to the manifests.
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

// hashAddons returns a comma-separated list with a short hash of the name and content of each named addon.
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

// PauseError returns the [*condition.WaitError] for a step that is blocked because the cluster is paused.
func (r *Run) PauseError() error {
	return &condition.WaitError{Reason: r.Paused, Idle: true}
}

// isBlockedByPause reports whether the cluster is paused and the group's rollout has not begun. A rollout that has begun
// continues until the control-plane node is replaced, or until no worker is partly removed.
func (r *Run) isBlockedByPause(group topology.AutoScalingGroup, marks repair.Marks) bool {
	if r.Paused.Code == "" {
		return false
	}
	if marks.RolledFrom.IsSet() { // a new template, or replacing the new instance, would be a later commit's rollout
		old, _ := r.outdatedInstance(group.Ref())
		return group.Role == topology.ControlPlane && (r.Plan.Change(group.Ref()).ChangesTemplateVersion() || old.Launched.After(marks.RolledFrom.At))
	}
	return group.Role == topology.ControlPlane || r.Plan.Change(group.Ref()).ChangesTemplateVersion()
}

// checkHaltAndPause returns a [*condition.WaitError] if the node may not be replaced now: the cluster is halted, or it was
// paused before the group's rollout began, or the node's drain got stuck during the pause and was postponed.
func (p *replacement) checkHaltAndPause() error {
	if err := p.CheckRolloutAllowed(); err != nil || p.node.Group.IsZero() {
		return err
	}
	postponed := p.Paused.Code != "" && p.node.kubeNode.DrainPostponed && !p.facts.Leaving
	if postponed || p.isBlockedByPause(p.group, repair.ParseMarks(p.status.facts.Groups[p.group.Name].Marks)) {
		return p.PauseError()
	}
	return nil
}

// isAboutToRoll reports whether the plan replaces the group's instances, and neither a halt nor a pause blocks that.
func (r *Run) isAboutToRoll(group topology.AutoScalingGroup, marks repair.Marks) bool {
	halted := marks.Halt.IsSet() || r.CheckRolloutAllowed() != nil
	replaces := r.Plan.Change(group.Ref()).Effect == diff.Roll || r.Plan.ReplacesMembersOf(group.Ref())
	return replaces && !halted && !r.isBlockedByPause(group, marks)
}
