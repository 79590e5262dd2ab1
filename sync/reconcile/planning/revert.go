package planning

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

// OnlyReverts reports whether the plan does nothing but undo an unfinished rollout.
func (p Planned) OnlyReverts() bool {
	return p.revertsManifests() && !slices.ContainsFunc(p.Plan.Changes, hasRoutineWork)
}

func hasRoutineWork(change diff.Change) bool {
	return len(withoutRoutineWork(change).Old) < len(change.Old)
}

// AsRevert returns the plan of manifests that take back some unfinished edits, and add none that waits. Their copies in the state store
// may then be written with the revert.
func (p Planned) AsRevert() Planned {
	p.takesBackEdits = true
	return p
}

// isManifestCopy reports whether a change only writes the manifests into the state store.
func isManifestCopy(change diff.Change) bool {
	file, isFile := change.Want.(topology.StoreFile)
	isManifest := file.Path == topology.ClusterManifest || file.Path == topology.CompletedSpec || strings.HasPrefix(file.Path, "instancegroup/")
	return isFile && isManifest && change.Effect == diff.InPlace
}

// revertsAllThatIsLeft reports whether the plan has nothing but the reverts of single groups.
//
// Say that one rollout narrows sshAccess and changes an instance type. The first is applied, and the second halts and is reverted. The
// manifests are not those from before the rollout, but nothing else of it is left to do.
func (p Planned) revertsAllThatIsLeft() bool {
	if !p.takesBackEdits || p.Plan.HasRelaxedSettings() || p.Plan.UpgradeContinues() {
		return false
	}

	reverts := p.revertGroups().Plan
	return lists.Every(p.postponeRoutineWork().Plan.Changes, func(change diff.Change) bool {
		revert := reverts.Change(change.Ref)
		isReverted := revert.Effect == change.Effect && len(revert.Fields) == len(change.Fields) && len(revert.Old) == len(change.Old)
		return isReverted || isManifestCopy(change)
	})
}

// revertsManifests reports whether the manifests are those before an unfinished rollout, and the plan corrects no drift. They may
// also have more workers, who would not wait either.
func (p Planned) revertsManifests() bool {
	if !p.mayRevert() || p.Drift.CountCorrections() > 0 {
		return false
	}

	// A group that no longer has its old AMI resolves the old name again, which may give one that nothing has tested.
	if p.Images.Wait().Reason.IsSet() {
		return false
	}

	revert := p.Drift.Revert
	return revert.Whole || (revert.ButForSizes && !p.Plan.LowersSizes()) || p.revertsAllThatIsLeft()
}

// mayRevert reports whether there is an unfinished rollout, and no operation of higher precedence.
func (p Planned) mayRevert() bool {
	isPreempted := p.Restore.IsActive() || p.Cluster.Policy.Stopped || p.Stopped() || p.Rotation.Write.IsSet()
	return p.Drift != nil && p.Drift.Unfinished && !isPreempted
}

// RevertPart returns the part of the plan that undoes an unfinished rollout, if there is any.
func (p Planned) RevertPart() (part Planned, found bool) {
	switch {
	case p.revertsManifests():
		part = p.postponeRoutineWork()
	case p.mayRevert():
		part = p.revertGroups()
	}
	return part, !part.Plan.Empty()
}

// postponeRoutineWork returns the plan without the replacements that no commit has caused.
func (p Planned) postponeRoutineWork() Planned {
	plan := p.Plan
	plan.Changes = nil
	for _, change := range p.Plan.Changes {
		if rest := withoutRoutineWork(change); rest.Effect != diff.None {
			plan.Changes = append(plan.Changes, rest)
		}
	}
	return p.withPart(plan)
}

// revertGroups returns the plan with only the reverts of single groups.
func (p Planned) revertGroups() Planned {
	var changes []diff.Change
	for _, group := range topology.Of[topology.AutoScalingGroup](p.State.Topology) {
		changes = append(changes, p.revertGroup(group)...)
	}

	// Any other fix ends a halt only when it may be applied.
	ended := maps.Clone(p.endedHalts)
	maps.DeleteFunc(ended, func(group topology.Ref, _ groupstatus.Halt) bool { return p.findRevertedVersion(group) == "" })

	// A group that has rolled back needs no change, and only a plan that is applied ends its halt.
	for _, change := range p.Plan.Changes {
		if p.takesBackEdits && len(ended) > 0 && isManifestCopy(change) && !p.isDrifted(change.Ref) {
			changes = append(changes, change)
		}
	}

	changes = slices.DeleteFunc(changes, func(change diff.Change) bool { return change.Effect == diff.None })
	slices.SortFunc(changes, func(a, b diff.Change) int { return topology.CompareRefs(a.Ref, b.Ref) })

	part := p.withOnlyChanges(changes)
	part.Plan.Held = p.Plan.Held
	part.endedHalts = ended
	return part
}

// withoutRoutineWork returns a change without the replacements that no commit has caused, such as those for an instance's age.
func withoutRoutineWork(change diff.Change) diff.Change {
	group, isGroup := change.Want.(topology.AutoScalingGroup)
	return change.ReplacingOnly(func(old diff.OldInstance) bool {
		isInOtherZone := isGroup && !slices.Contains(group.Zones, old.Zone)
		return old.Outdated || isInOtherZone || old.IsSurge()
	})
}

// revertGroup returns the changes that take a group back to what it launched before its unfinished rollout, and replace the
// instances of that rollout. Some may have no effect.
func (p Planned) revertGroup(group topology.AutoScalingGroup) []diff.Change {
	ref := group.Ref()
	change := p.Plan.Change(ref)
	if change.Effect != diff.Roll && change.Effect != diff.InPlace {
		return nil
	}

	var parts []string
	if p.Drift.Revert.Mixed[ref] && !p.hasDrifted(ref, "mixed") {
		parts = append(parts, "mixed")
	}

	version := p.findRevertedVersion(ref)
	if version == "" || !p.canRevertAlone(group) {
		if change.ChangesTemplateVersion() {
			return nil // the instance types may not suit the template that the group has
		}
		return []diff.Change{change.LimitedTo(parts)}
	}

	// kops-controller labels a node by the tags of its instance, which come from the group as well as from the template.
	template := p.Plan.Change(group.LaunchTemplate)
	wanted, _ := topology.Find[topology.LaunchTemplate](p.Cluster.Topology, group.LaunchTemplate)
	current, _ := topology.Find[topology.LaunchTemplate](p.State.Topology, group.LaunchTemplate)
	parts = append(parts, diff.TemplatePart)
	parts = append(parts, diff.DifferingParts(topology.LaunchTemplate{Tags: wanted.Tags}, topology.LaunchTemplate{Tags: current.Tags})...)

	change = change.LimitedTo(parts).ReplacingOnly(func(old diff.OldInstance) bool {
		isFromRollout := old.Outdated && topology.IsNewerTemplateVersion(old.TemplateVersion, version)
		return old.IsSurge() || (isFromRollout && !p.Accepted.Rolling[ref].Held)
	})

	switch {
	case change.ChangesTemplateVersion():
		return []diff.Change{template, change}
	case len(change.Old) > 0, change.Has("mixed"):
		return []diff.Change{change}
	}
	return nil
}

// findRevertedVersion returns the launch template version that a group's unfinished rollout began from, if the manifests ask for its
// content. Otherwise it returns "".
func (p Planned) findRevertedVersion(group topology.Ref) string {
	in := p.Input(p.Cluster).WithMode(input.ModePlanOnly)
	if !in.IsRevert(group) {
		return ""
	}
	return in.MarksOf(group).RolledFrom.Version
}

// canRevertAlone reports whether a group can get its earlier launch template without the rest of the plan.
func (p Planned) canRevertAlone(group topology.AutoScalingGroup) bool {
	ref := group.Ref()

	// Versions and CAs must change in step with other groups.
	change := p.Plan.Change(ref)
	needsOtherGroups := disruption.ChangesKubernetesVersion(change) || change.OldTemplateCannotJoin()

	template, _ := topology.Find[topology.LaunchTemplate](p.Cluster.Topology, group.LaunchTemplate)
	isMissing := func(needed topology.Ref) bool { return p.Plan.Change(needed).Effect == diff.Create }
	needsResources := slices.ContainsFunc(topology.Dependencies(template), isMissing) || p.Plan.ReplacesMembersOf(ref)

	return !needsOtherGroups && !needsResources && !p.hasDrifted(ref, "template")
}

func (p Planned) hasDrifted(ref topology.Ref, path string) bool {
	return slices.ContainsFunc(p.Drift.Findings, func(f drift.Finding) bool { return f.Ref == ref && f.Path == path })
}

func (p Planned) isDrifted(ref topology.Ref) bool {
	return p.Drift != nil && slices.ContainsFunc(p.Drift.Findings, func(f drift.Finding) bool { return f.Ref == ref })
}
