package drift

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// reportDependents adds to reported every correction that depends, directly or not, on one that is only reported.
func (c *classifier) reportDependents(findings []Finding, reported Parts) {
	for more := len(reported) > 0; more; {
		more = false
		for _, f := range findings {
			change := c.Plan.Change(f.Ref)
			if change.Effect != diff.Forbid && !reported.has(f.Ref, f.part) && len(c.reportedDependencies(change, reported)) > 0 {
				reported.add(f.Ref, f.part)
				more = true
			}
		}
	}
}

// reportedDependencies returns the resources with reported drift whose correction the change depends on.
func (c *classifier) reportedDependencies(change diff.Change, reported Parts) (refs []topology.Ref) {
	for ref := range reported {
		if dependsOn(change, c.Plan.Change(ref)) {
			refs = append(refs, ref)
		}
	}
	return refs
}

// dependsOn reports whether a change cannot be made without the other one.
func dependsOn(change, other diff.Change) bool {
	group, isGroup := change.Want.(topology.AutoScalingGroup)
	switch {
	case other.Effect == diff.Create:
		return change.Want != nil && slices.Contains(topology.Dependencies(change.Want), other.Ref)
	case change.Effect == diff.Delete || change.Effect == diff.Replace:
		return other.Have != nil && slices.Contains(topology.Dependencies(other.Have), change.Ref)
	case isGroup && group.LaunchTemplate == other.Ref:
		return change.Effect == diff.Create || change.ChangesTemplateVersion() // the group gets the newest version of the template
	}
	return false
}

// withoutParts returns the plan that leaves the reported parts unchanged. conflicts are the resources whose drift the rest of the
// plan would overwrite or depends on. Their changes stay in the plan, which must then not be applied.
func (c *classifier) withoutParts(reported Parts) (plan diff.Plan, conflicts map[topology.Ref]bool) {
	conflicts = map[topology.Ref]bool{}
	if len(reported) == 0 {
		return c.Plan, conflicts
	}

	// Find what is left of each change without its reported parts.
	remaining := map[topology.Ref]diff.Change{}
	replanned := c.Replan(maps.Clone(reported))
	for ref, parts := range reported {
		remaining[ref], conflicts[ref] = c.dropReportedParts(c.Plan.Change(ref), parts, replanned.Change(ref))
	}
	remainder := func(change diff.Change) diff.Change {
		if rest, isReported := remaining[change.Ref]; isReported && !conflicts[change.Ref] {
			return rest
		}
		return change
	}

	// A change with a conflict stays whole, and may then depend on more reported drift. Repeat until no conflict is added.
	for more := true; more; {
		more = false
		for _, change := range c.Plan.Changes {
			for _, ref := range c.reportedDependencies(remainder(change), reported) {
				more = more || !conflicts[ref]
				conflicts[ref] = true
			}
		}
	}

	plan = c.Plan
	plan.Changes = nil
	for _, change := range c.Plan.Changes {
		if rest := remainder(change); rest.Effect != diff.None {
			plan.Changes = append(plan.Changes, rest)
		}
	}
	return keepReportedNodePools(plan, c.Plan), conflicts
}

// keepReportedNodePools drops the deletions of node pools if the write of Karpenter's addon was left out of the plan. whole is
// the plan before anything was left out.
func keepReportedNodePools(plan, whole diff.Plan) diff.Plan {
	writesAddon := func(p diff.Plan) bool { return slices.ContainsFunc(p.Changes, diff.Change.ReplacesKarpenterNodes) }
	if writesAddon(whole) && !writesAddon(plan) {
		plan.Changes = slices.DeleteFunc(plan.Changes, diff.Change.DeletesNodePool)
	}
	return plan
}

// dropReportedParts returns the change without its reported parts, or the zero change if nothing remains. replanned is the same
// change, planned with those parts as they are in AWS. conflict is set if a requested change cannot be separated from the drift.
func (c *classifier) dropReportedParts(change diff.Change, reported []string, replanned diff.Change) (rest diff.Change, conflict bool) {
	isWhole := slices.Contains(reported, wholeResource) || change.Ref.Kind == topology.KindLaunchTemplate
	if isWhole {
		return diff.Change{}, c.isRequested(change)
	}

	// The replanned change must touch none of the reported parts, and all of the others.
	remaining := partsOf(listDifferences(replanned))
	for _, difference := range listDifferences(change) {
		stays := slices.Contains(remaining, difference.part)
		isReported := slices.Contains(reported, difference.part)
		overwritesDrift := isReported && (stays || c.changed.has(difference.Ref, difference.part))
		losesChange := !isReported && !stays
		if (overwritesDrift || losesChange) && c.isRequested(change) {
			return diff.Change{}, true
		}
		if overwritesDrift {
			return diff.Change{}, false
		}
	}
	return replanned, false
}
