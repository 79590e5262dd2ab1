package rollouts

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/cause"
)

// This file compares consecutive plans, which gives [cause.Evidence.Templates].

// inheritFrom notes the groups that an earlier rollout has left unfinished or held, and whose nodes this plan does not change again.
func (r *Record) inheritFrom(last Record, plan render.Plan, stages []render.Stage) {
	for _, stage := range stages {
		r.Groups = append(r.Groups, stage.Group.Name)
	}

	// A held group can still halt after its rollout has succeeded, because its next node boots from the new template.
	isUnfinished := last.State != Succeeded && !last.Maintenance
	if !isUnfinished && last.Held == 0 {
		return
	}

	left := slices.AppendSeq(slices.Clone(last.Groups), maps.Keys(last.Inherited))
	if isUnfinished {
		left = append(left, r.Groups...)
	}

	isNew := func(d diff.Difference) bool { return !slices.Contains(last.Planned, fingerprintOf(d)) }
	for _, group := range left {
		// A template is written only when its group's turn comes. Until then, the earlier commit's change is still in the plan.
		pending := listTemplateDifferences(plan, group)
		if slices.ContainsFunc(pending, isNew) && !keepAllNodes(r.NewCommits()) {
			continue
		}

		_, wasInherited := last.Inherited[group]
		origins := last.findCauses(cause.NewNodes(group))
		if len(origins) == 0 || (!wasInherited && len(pending) == 0 && last.Started.IsZero()) {
			continue
		}

		origin := origins[len(origins)-1]
		origin.Change = cmp.Or(origin.Change, last.Change)
		if r.Inherited == nil {
			r.Inherited = map[string]cause.Commit{}
		}
		r.Inherited[group] = origin
	}
}

// listTemplateDifferences returns what the plan changes in the launch template of a group.
func listTemplateDifferences(plan render.Plan, group string) []diff.Difference {
	template := topology.LaunchTemplate{Name: group}.Ref()
	for _, line := range plan.Lines {
		if line.Change.Ref == template {
			return line.Change.Differences()
		}
	}
	return nil
}

// keepAllNodes reports whether there are commits, and none of their edits can change what a node boots with.
func keepAllNodes(commits []changelog.Commit) bool {
	edits := 0
	for _, commit := range commits {
		if commit.FieldsOmitted > 0 || !lists.Every(commit.Fields, cause.KeepsNodes) {
			return false
		}
		edits += len(commit.Fields)
	}
	return edits > 0
}
