package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// Preflight checks whether AWS would accept a plan's changes. It is read-only.
type Preflight func(ctx context.Context, in preflight.Input) (preflight.Findings, error)

// runPreflight finds changes that AWS is certain to reject, irreversible changes without a good backup, and problems that would
// keep an etcd restore from finishing. It skips an empty plan, and resources that Quorate has already created.
func (p Planner) runPreflight(ctx context.Context, c desired.Cluster, planned Planned) (preflight.Findings, error) {
	found, err := p.preflightRestore(ctx, planned)
	changes := slices.DeleteFunc(toPreflightChanges(planned.Plan), func(change preflight.Change) bool {
		return change.Have == nil && planned.Identity.Identity.Created[change.Ref].ID != ""
	})
	if err != nil || len(changes) == 0 {
		return found, err
	}

	fromAWS, err := p.Preflight(ctx, preflight.Input{
		Cluster: c.Name,
		Region:  c.Region,
		Changes: changes,
		Want:    planned.Cluster.Topology,
		Have:    planned.State,
	})
	if err != nil {
		return found, err
	}

	found.Problems = slices.Concat(fromAWS.Problems, found.Problems, p.checkBackups(ctx, c, planned))
	found.Warnings = append(fromAWS.Warnings, found.Warnings...)
	return found, nil
}

// enforcePreflight refuses the changes that have a problem, which blocks the whole plan, unless a user overrides that with
// quorate.dev/confirm. An override covers these manifests and these kinds of problems. It does not name resources, because the
// resource that a problem is reported for changes during a rollout.
func (p *draft) enforcePreflight(c desired.Cluster, problems []preflight.Finding) {
	if len(problems) == 0 {
		return
	}

	var items []string
	reasons := map[topology.Ref][]condition.Condition{}
	for _, f := range problems {
		items = append(items, c.SpecDigest+" "+string(f.Reason.Code))
		reasons[f.Ref] = append(reasons[f.Ref], f.Reason)
	}
	slices.Sort(items)

	override := p.confirmations.RequestOnce(confirm.Preflight, "apply this plan anyway, if the preflight is wrong", slices.Compact(items)...)
	if !override.Confirmed {
		for ref, all := range reasons {
			p.Plan.Refuse(ref, condition.Join(all))
		}
		return
	}

	for _, f := range problems {
		refusal := f.Ref.String() + ": " + f.Reason.Cause()
		p.Overridden = append(p.Overridden, refusal)
		p.Warnings = append(p.Warnings, "preflight overridden: "+refusal)
	}
}

// OverrideHint tells the user how to override the preflight. It returns "" unless the preflight has refused the plan.
func (p Planned) OverrideHint() string {
	override, found := p.confirmations.Find(confirm.Preflight)
	if !found || override.Confirmed {
		return ""
	}
	return "if the preflight is wrong, override it once with " + override.Line()
}

// toPreflightChanges converts a plan's changes for the preflight. A replacement becomes a deletion and a creation. Restores, node
// pools and forbidden changes are left out.
func toPreflightChanges(plan diff.Plan) []preflight.Change {
	var changes []preflight.Change
	for _, c := range plan.Changes {
		change := preflight.Change{Ref: c.Ref, Want: c.Want, Have: c.Have}
		for _, f := range c.Fields {
			change.Fields = append(change.Fields, f.Path)
		}

		if c.RestoresEtcd() || c.IsNodePool() {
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
