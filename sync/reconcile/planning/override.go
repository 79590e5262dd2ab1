package planning

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/rules/edits"
)

// The manifests of a released merge lack the edits that wait, but their plan can still have more than that merge asks for: the rest of a
// rollout that the freeze has stopped, corrections of drift, and nodes that are due for replacement. None of that is urgent.

// BeginOverride returns the override for the first plan of a released part. running is the one that it joins, or zero.
func (p Planned) BeginOverride(part edits.Part, running edits.Override) (edits.Override, error) {
	override := edits.Override{ID: strings.Join(part.IDs, ","), IsWhole: running.IsWhole, Released: running.Released}
	if running.ID != "" {
		override.ID = running.ID + "," + override.ID
	}
	if p.Drift == nil || override.IsWhole {
		return override, nil
	}

	// The released edits would pass for drift and be left out, or unfinished ones would pass for released.
	if !p.Drift.IsRecorded || (part.HasEarlier && !p.Drift.Unfinished) {
		return edits.Override{}, errors.New("the record of what was last applied is lost")
	}

	var changed []topology.Ref
	for ref, parts := range p.Drift.Changed {
		onlyGrows := ref.Kind == topology.KindAutoScalingGroup && !part.LowersSizes && len(lists.Subtract(parts, []string{"min", "max"})) == 0
		if !onlyGrows {
			changed = append(changed, ref)
		}
	}

	for _, change := range p.Plan.Changes {
		_, isEarlier := p.Drift.Earlier[change.Ref]
		switch {
		case !isEarlier, slices.Contains(running.Released, change.Ref):
		case part.Replaces:
			changed = append(changed, change.Ref)
		case !slices.Contains(changed, change.Ref):
			override.Held = append(override.Held, change.Ref)
		case change.Ref.Kind == topology.KindAutoScalingGroup:
			return edits.Override{}, fmt.Errorf("an earlier change of %s is unfinished", change.Ref.Name)
		}
	}

	// A new template replaces a drifted one anyway. Any other edit of a group would only carry the correction along.
	for _, finding := range p.Drift.Findings {
		isCarried := slices.Contains(changed, finding.Ref) && !slices.Contains(p.Drift.Changed[finding.Ref], diff.TemplatePart)
		if finding.Ref.Kind == topology.KindAutoScalingGroup && isCarried && !finding.Blocked() && finding.Risk > diff.RiskInPlace {
			return edits.Override{}, fmt.Errorf("it would undo a change that was made to %s outside Git", finding.Ref.Name)
		}
	}

	override.Released = slices.Compact(topology.SortRefs(slices.Concat(override.Released, changed)))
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
	for _, finding := range p.Drift.Findings {
		isRepair := slices.ContainsFunc(p.Drift.Recreations, func(change diff.Change) bool { return change.Ref == finding.Ref })
		if !finding.Blocked() && !isRepair && !slices.Contains(override.Released, finding.Ref) {
			held = append(held, finding.Ref)
		}
	}

	whole := p.Input(p.Cluster).Target
	limited := p.postponeRoutineWork()
	plan := limited.Plan
	plan.Changes = nil
	want := maps.Collect(p.Cluster.Topology.All())

	for _, change := range limited.Plan.Changes {
		if !slices.Contains(held, change.Ref) {
			plan.Changes = append(plan.Changes, change)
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
	return limited.withPart(plan), nil
}

// WithholdsWork reports whether [Planned.LimitTo] has left out work that the manifests ask for.
func (p Planned) WithholdsWork() bool { return p.whole != nil }

// HasUpkeep reports whether the plan corrects drift, or replaces nodes that no commit has outdated.
func (p Planned) HasUpkeep() bool {
	return (p.Drift != nil && p.Drift.CountCorrections() > 0) || slices.ContainsFunc(p.Plan.Changes, hasRoutineWork)
}
