package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/topology"
)

// Preflight asks AWS whether a plan can happen; it can change nothing.
type Preflight func(ctx context.Context, in preflight.Input) (preflight.Findings, error)

// preflight refuses what AWS is certain to reject, and what cannot be undone without a backup, so that nothing of the plan is begun,
// unless the manifests override that. It does not ask about an empty plan, nor about resources that Quorate has already created.
func (p Planner) preflight(ctx context.Context, c desired.Cluster, planned *Planned) error {
	changes := slices.DeleteFunc(coming(planned.Plan), func(change preflight.Change) bool {
		return change.Have == nil && planned.Identity.Identity.Created[change.Ref].ID != ""
	})
	if changes = append(changes, planned.restoredVolumes()...); len(changes) == 0 {
		return nil
	}
	found, err := p.Preflight(ctx, preflight.Input{Cluster: c.Name, Region: c.Region, Changes: changes, Want: planned.Cluster.Topology, Have: planned.State})
	if err != nil {
		return err
	}
	found.Problems = append(found.Problems, p.checkBackups(ctx, c, *planned)...)
	planned.Warnings = found.Warnings
	if c.OverridesPreflight() {
		for _, f := range found.Problems {
			refusal := f.Ref.String() + ": " + f.Reason.Cause()
			planned.Overridden, planned.Warnings = append(planned.Overridden, refusal), append(planned.Warnings, "preflight overridden: "+refusal)
		}
		return nil
	}
	reasons := map[topology.Ref][]condition.Condition{}
	for _, f := range found.Problems {
		reasons[f.Ref] = append(reasons[f.Ref], f.Reason)
	}
	for ref, all := range reasons {
		planned.Plan.Refuse(ref, condition.Join(all))
	}
	if len(reasons) > 0 {
		planned.PreflightOverride = c.PreflightOverride()
		planned.Warnings = append(planned.Warnings, planned.OverrideHint())
	}
	return nil
}

// OverrideHint says how to override the preflight; empty unless that has refused the plan.
func (p Planned) OverrideHint() string {
	if p.PreflightOverride == "" {
		return ""
	}
	return "if the preflight is wrong, override it for this change by annotating the Cluster with " + p.PreflightOverride
}

// coming is what would happen: a replacement is a removal and a creation, and what is forbidden never
// happens.
func coming(plan diff.Plan) []preflight.Change {
	var changes []preflight.Change
	for _, c := range plan.Changes {
		change := preflight.Change{Ref: c.Ref, Want: c.Want, Have: c.Have}
		for _, f := range c.Fields {
			change.Fields = append(change.Fields, f.Path)
		}
		if c.Restores() {
			continue
		}
		switch c.Effect {
		case diff.None, diff.Forbid:
		case diff.Replace:
			changes = append(changes, preflight.Change{Ref: c.Ref, Have: c.Have}, preflight.Change{Ref: c.Ref, Want: c.Want})
		default:
			changes = append(changes, change)
		}
	}
	return changes
}
