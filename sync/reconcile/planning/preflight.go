package planning

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// runPreflight finds changes that AWS is certain to reject, irreversible changes without a good backup, and problems that would
// keep an etcd restore from finishing. It skips an empty plan, and resources that Quorate has already created.
func (p Planner) runPreflight(ctx context.Context, planned *draft) (preflight.Findings, error) {
	ofRestore, err := p.Restorer().Preflight(ctx, planned.Cluster, planned.State, planned.Restore.Next)
	if err != nil {
		return preflight.Findings{}, err
	}

	changes := slices.DeleteFunc(toPreflightChanges(planned.Plan), func(change preflight.Change) bool {
		return change.Have == nil && planned.Identity.Identity.Created[change.Ref].ID != ""
	})
	if len(changes) == 0 {
		return ofRestore, nil
	}

	ofChanges, err := p.Preflight(ctx, preflight.Input{
		Cluster: planned.manifests.Name,
		Region:  planned.manifests.Region,
		Changes: changes,
		Want:    planned.Cluster.Topology,
		Have:    planned.State,
	})
	if err != nil {
		return preflight.Findings{}, err
	}

	ofBackups := p.checkBackups(ctx, planned.manifests, planned.Planned)
	return preflight.Findings{
		Problems: slices.Concat(ofChanges.Problems, ofRestore.Problems, ofBackups),
		Warnings: slices.Concat(ofChanges.Warnings, ofRestore.Warnings),
	}, nil
}

// enforcePreflight refuses the changes that have a problem, which blocks the whole plan, unless a user overrides that with
// quorate.dev/confirm.
func (d *draft) enforcePreflight(problems []preflight.Finding) {
	if len(problems) == 0 {
		return
	}

	// An override covers these manifests and these kinds of problems. It does not name resources, because the resource that a
	// problem is reported for changes during a rollout.
	var items []string
	reasons := map[topology.Ref][]condition.Condition{}
	for _, problem := range problems {
		items = append(items, d.SpecDigest+" "+string(problem.Reason.MessageID))
		reasons[problem.Ref] = append(reasons[problem.Ref], problem.Reason)
	}
	slices.Sort(items)
	items = slices.Compact(items)

	override := d.Confirmations.RequestOnce(confirm.Preflight, "apply this plan anyway, if the preflight is wrong", items...)
	if !override.Confirmed {
		for ref, all := range reasons {
			d.Plan.Refuse(ref, condition.Join(all))
		}
		return
	}

	for _, problem := range problems {
		refusal := problem.Ref.String() + ": " + problem.Reason.Cause()
		d.Overridden = append(d.Overridden, refusal)
		d.Warnings = append(d.Warnings, "preflight overridden: "+refusal)
	}
}

// OverrideHint tells the user how to override the preflight. It returns "" unless the preflight has refused the plan.
func (p Planned) OverrideHint() string {
	override, found := p.Confirmations.Find(confirm.Preflight)
	if !found || override.Confirmed {
		return ""
	}
	return "if the preflight is wrong, override it once with " + override.Line()
}

// toPreflightChanges converts a plan's changes for the preflight. A replacement becomes a deletion and a creation. Restores, node
// pools and forbidden changes are left out.
func toPreflightChanges(plan diff.Plan) []preflight.Change {
	var changes []preflight.Change
	for _, change := range plan.Changes {
		isApplied := change.Effect != diff.None && change.Effect != diff.Forbid
		if !isApplied || change.RestoresEtcd() || change.IsNodePool() {
			continue
		}

		if change.Effect == diff.Replace {
			deletion := preflight.Change{Ref: change.Ref, Have: change.Have}
			creation := preflight.Change{Ref: change.Ref, Want: change.Want}
			changes = append(changes, deletion, creation)
			continue
		}

		converted := preflight.Change{Ref: change.Ref, Want: change.Want, Have: change.Have}
		for _, field := range change.Fields {
			converted.Fields = append(converted.Fields, field.Path)
		}
		changes = append(changes, converted)
	}
	return changes
}
