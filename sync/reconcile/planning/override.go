package planning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/rules/edits"
)

// The manifests of a released merge lack the edits that wait, but their plan can still have more than that merge asks for: the rest of a
// rollout that the freeze has stopped, corrections of drift, and nodes that are due for replacement. None of that is urgent.

// PlanUnchanged plans manifests without storing anything, and with the images that their groups have.
func (p Planner) PlanUnchanged(ctx context.Context, manifests desired.Cluster) (Planned, error) {
	keepsImages := condition.Of(condition.LeftToNext, "why", "the plan is only compared with another")
	return p.PlanWith(ctx, manifests, Options{ImageWait: keepsImages})
}

// BeginOverride returns the override for the first plan of a released part. before is the plan of [edits.Part.Before], so all that it has
// would be there without the merge. running is the override that this one joins, or zero.
func (p Planned) BeginOverride(before Planned, part edits.Part, running edits.Override) (edits.Override, error) {
	override := running
	override.ID, override.Held = strings.TrimPrefix(running.ID+","+strings.Join(part.IDs, ","), ","), nil
	if override.IsWhole {
		return override, nil
	}
	if !before.Compared || p.Drift == nil {
		return edits.Override{}, errors.New("the manifests without it cannot be planned")
	}

	for _, change := range p.Plan.Changes {
		ref, earlier := change.Ref, before.Plan.Change(change.Ref)
		isGroup := ref.Kind == topology.KindAutoScalingGroup || change.IsNodePool()

		// Find out whether the merge asks anything of the resource. Both plans have the added workers.
		var edited []string
		old, wasWanted := before.Comparison.Want.Get(ref)
		want, isWanted := p.Comparison.Want.Get(ref)
		if wasWanted && isWanted {
			edited = diff.DifferingParts(want, old)
		}
		renews := slices.ContainsFunc(change.Old, func(instance diff.OldInstance) bool {
			return !slices.ContainsFunc(earlier.Old, func(other diff.OldInstance) bool { return other.ID == instance.ID })
		})
		isOwn := earlier.Effect == diff.None || wasWanted != isWanted || len(edited) > 0 || renews

		// And whether other work on it has to wait.
		_, isUnfinished := p.Drift.Earlier[ref]
		isContinued := slices.Contains(running.Released, ref) || (part.Replaces && isUnfinished)
		work := withoutRoutineWork(earlier)
		onlyGrows := work.Effect == diff.InPlace && len(work.AddedCapacity().Fields) == len(work.Fields) && isGroup
		isDrift := before.isDrifted(ref) && !isUnfinished && !part.HasEarlier
		hasWork := work.Effect != diff.None && !onlyGrows && !isContinued

		// A new template replaces a drifted one anyway. Any other edit of a group would only carry the rest along.
		isOverwritten := isDrift && (work.Effect != diff.Roll || slices.Contains(edited, diff.TemplatePart))
		switch {
		case isOwn && isGroup && hasWork && !isOverwritten:
			return edits.Override{}, fmt.Errorf("%s has other work that waits, and cannot get one change without the other", ref.Name)
		case isOwn, isContinued:
			override.Released = append(slices.Clip(override.Released), ref)
		case hasWork && !isDrift:
			override.Held = append(override.Held, ref)
		}

		// Such as by quorate.dev/roll-at, which outdates no template.
		if renews && hasRoutineWork(change) {
			override.Renewed = append(slices.Clip(override.Renewed), ref)
		}
	}

	override.Released = slices.Compact(topology.SortRefs(slices.Clone(override.Released)))
	return override, nil
}

// LimitTo returns the plan with only what an override releases. hasEarlier says that edits of other commits are unfinished.
func (p Planned) LimitTo(override edits.Override, hasEarlier bool) (Planned, error) {
	if override.IsWhole || p.Drift == nil {
		return p, nil
	}
	if hasEarlier && (p.Rotation.Write.IsSet() || p.Plan.UpgradeContinues() || p.Plan.Stops()) {
		return Planned{}, errors.New("an earlier change of the whole cluster is unfinished")
	}

	// A group that was deleted outside Git returns at once, as it does in any freeze.
	held := slices.Clone(override.Held)
	for _, finding := range slices.Concat(p.Drift.Findings, p.Drift.Confirmed) {
		isRepair := slices.ContainsFunc(p.Drift.Recreations, func(change diff.Change) bool { return change.Ref == finding.Ref })
		if !finding.Blocked() && !isRepair && !slices.Contains(override.Released, finding.Ref) {
			held = append(held, finding.Ref)
		}
	}

	whole := p.Input(p.Cluster).Target
	limited, plan := p, p.Plan
	plan.Changes = nil
	want := maps.Collect(p.Cluster.Topology.All())

	for _, change := range p.Plan.Changes {
		if !slices.Contains(held, change.Ref) {
			if !slices.Contains(override.Renewed, change.Ref) {
				change = withoutRoutineWork(change)
			}
			if change.Effect != diff.None {
				plan.Changes = append(plan.Changes, change)
			}
			continue
		}

		switch grown := change.AddedCapacity(); {
		case len(grown.Fields) > 0:
			plan.Changes = append(plan.Changes, grown)
			want[change.Ref] = grown.Want
		case change.Have != nil && change.Want != nil:
			want[change.Ref] = change.Have
		case change.Have == nil:
			delete(want, change.Ref)
		}
		if slices.Contains(override.Held, change.Ref) {
			limited.whole = &whole
		}
	}

	// Two rollouts would share one trial and one halt, and the end of the urgent one would end both.
	isStoppedHalfway := func(ref topology.Ref) bool { return p.Plan.Change(ref).Effect == diff.Roll }
	if slices.ContainsFunc(override.Held, isStoppedHalfway) && slices.ContainsFunc(plan.Changes, func(c diff.Change) bool { return len(c.Old) > 0 }) {
		return Planned{}, errors.New("it replaces nodes, and an earlier rollout is unfinished")
	}

	resources, err := topology.New(slices.Collect(maps.Values(want))...)
	if err != nil {
		return Planned{}, errors.New("it needs a resource that an earlier change has yet to create")
	}
	limited.Cluster.Topology = resources

	limited.endedHalts = maps.Clone(p.endedHalts)
	maps.DeleteFunc(limited.endedHalts, func(group topology.Ref, _ groupstatus.Halt) bool { return slices.Contains(held, group) })
	limited.isLimited = plan.Digest() != p.Plan.Digest()
	return limited.withPart(plan), nil
}

// IsLimited reports whether [Planned.LimitTo] has left out anything.
func (p Planned) IsLimited() bool { return p.isLimited }

// WithholdsWork reports whether that includes work which the manifests ask for.
func (p Planned) WithholdsWork() bool { return p.whole != nil }

// HasUpkeep reports whether the plan corrects drift, or replaces nodes that no commit has outdated.
func (p Planned) HasUpkeep() bool {
	corrects := p.Drift != nil && p.Drift.CountCorrections()+len(p.Drift.Confirmed) > 0
	return corrects || slices.ContainsFunc(p.Plan.Changes, hasRoutineWork)
}
