package planning

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

// Render converts the plan for display: the steps in order, then the forbidden changes. problems are warnings about the
// manifests, and are listed before the plan's own warnings.
func (p Planned) Render(problems ...desired.Problem) render.Plan {
	p = p.withLaterRolls()
	return render.Plan{
		Cluster:           p.Plan.Cluster,
		Region:            p.Plan.Region,
		At:                p.At,
		Risk:              p.Plan.Risk(),
		IndirectRisk:      p.Plan.IndirectRisk(),
		DeletesCluster:    p.Plan.IsTeardown(),
		NeverStarted:      hasNeverStarted(p.State),
		MayUpgrade:        mayUpgradeAPIServers(p),
		Rotation:          p.Plan.Rotation,
		OnlyDrift:         correctsOnlyDrift(p),
		EditedAnnotations: listEditedAnnotations(p),
		Lines:             listLines(p),
		Kept:              p.Plan.Kept,
		Held:              p.Plan.HeldNotice(),
		LostSettings:      p.Plan.LostSettings,
		Unmanaged:         p.Plan.Unmanaged,
		Security:          p.Plan.Security,
		Instances:         p.Plan.Instances,
		Drift:             listReportedDrift(p.Drift),
		Leftovers:         listLeftovers(p.State.Leftovers),
		FirstPlan:         p.FirstPlan,
		Rollout:           p.Rollout,
		Cost:              p.Cost,
		Confirmations:     p.Confirmations.Requests(),
		Notes:             listNotes(p),
		Warnings:          listWarnings(p, problems),
		Blockers:          listBlockers(p),
	}
}

// listEditedAnnotations compares the annotations with those that were last accepted. Without that record, none is known to be edited.
func listEditedAnnotations(planned Planned) []string {
	if planned.Accepted.Digest == "" {
		return nil
	}
	return desired.ListEditedAnnotations(planned.Accepted.Annotations, planned.Cluster.Annotations())
}

func listLines(planned Planned) []render.Line {
	var lines []render.Line
	for _, step := range planned.Steps {
		lines = append(lines, render.Line{
			Change:       step.Change,
			After:        step.After,
			OrderReason:  step.OrderReason,
			Zone:         step.Zone,
			Irreversible: disruption.IsIrreversible(step.Change),
		})
	}
	for _, change := range planned.Plan.Forbidden() {
		lines = append(lines, render.Line{Change: change})
	}
	return lines
}

// hasNeverStarted reports whether nothing in AWS shows that the cluster has had a node. A cluster that has lost the groups of its
// control plane still has its workers, or the tag of an earlier apply.
func hasNeverStarted(state actual.State) bool {
	return !state.HasControlPlane() && len(state.Instances) == 0 && !HasAppliedTag(state)
}

// mayUpgradeAPIServers reports whether the plan may finish an upgrade that it cannot see. Once a group has its new template, only
// Kubernetes knows the version of its old instances.
func mayUpgradeAPIServers(planned Planned) bool {
	if len(planned.Nodes.ByInstance) > 0 {
		return false
	}

	isUnknown := func(old diff.OldInstance) bool { return old.Outdated && old.KubernetesVersion == "" }
	return slices.ContainsFunc(planned.Plan.Changes, func(change diff.Change) bool {
		group, _ := change.Want.(topology.AutoScalingGroup)
		if !group.Role.ServesAPI() || group.KubernetesVersion == "" {
			return false
		}

		// A rollout that has begun has recorded whether it can be undone.
		begun := planned.State.Facts.Marks[change.Ref].RolledFrom
		isReversible := begun.IsSet() && !begun.Irreversible
		return !isReversible && slices.ContainsFunc(change.Old, isUnknown)
	})
}

// correctsOnlyDrift reports whether the plan has changes, and each is for a resource whose drift is corrected.
func correctsOnlyDrift(planned Planned) bool {
	if planned.Drift == nil || planned.Plan.Empty() {
		return false
	}

	return lists.Every(planned.Plan.Changes, func(change diff.Change) bool {
		isCorrected := func(finding drift.Finding) bool { return finding.Ref == change.Ref && !finding.Blocked() }
		return slices.ContainsFunc(planned.Drift.Findings, isCorrected)
	})
}

// listReportedDrift returns the drift corrections that were left out of the plan.
func listReportedDrift(report *drift.Report) []diff.Change {
	if report == nil {
		return nil
	}

	// Resources that were added outside Quorate have neither Want nor Have, and are listed separately.
	return slices.DeleteFunc(slices.Clone(report.Blocked), func(change diff.Change) bool {
		return change.Want == nil && change.Have == nil
	})
}

func listLeftovers(found []actual.Leftover) []render.Leftover {
	var leftovers []render.Leftover
	for _, leftover := range found {
		leftovers = append(leftovers, render.Leftover{
			Kind:     leftover.Kind,
			ID:       leftover.ID,
			Name:     leftover.Name,
			Created:  leftover.Created,
			Reason:   leftover.Reason,
			InTheWay: leftover.BlocksDeletion,
		})
	}
	return leftovers
}

func listNotes(planned Planned) []diff.Note {
	notes := slices.Clone(planned.Plan.Notes)
	for _, addon := range planned.Cluster.Addons() {
		notes = append(notes, diff.Note{
			Ref:  topology.StoreFile{Path: "clusteraddons/default"}.Ref(),
			Text: "installs as an addon: " + addon,
		})
	}

	if planned.Plan.Empty() {
		for _, group := range planned.Plan.NeedlessPins {
			notes = append(notes, diff.Note{
				Ref:  group,
				Text: "it is pinned to a version number, and will follow $Latest, which has the same content",
			})
		}
	}
	return notes
}

func listWarnings(planned Planned, problems []desired.Problem) []string {
	var warnings []string
	for _, problem := range problems {
		if problem.UnknownField {
			continue // Cluster.Warnings already has the unknown fields, for the kops version that was used
		}
		warnings = append(warnings, formatWarning(problem))
	}

	warnings = slices.Concat(warnings, planned.Cluster.Warnings, planned.Plan.Warnings, planned.Warnings, planned.Upkeep().Warnings())
	if unused := planned.UnusedConfirmations(); unused.IsSet() {
		warnings = append(warnings, unused.String())
	}
	return warnings
}

// formatWarning returns a problem as a warning of the plan.
func formatWarning(problem desired.Problem) string {
	problem.Severity = desired.Error // this severity has no prefix; the plan adds "warning" itself
	return problem.String()
}

// listBlockers returns the reasons why the plan would have to wait if it started now.
func listBlockers(planned Planned) []string {
	var blockers []string
	if why := planned.MissingConfirmation(); why.IsSet() {
		blockers = append(blockers, why.Cause())
	}
	if wait := planned.Rotation.Wait; planned.Rotation.IsApproved && wait.NeedsPerson() {
		blockers = append(blockers, wait.String())
	}
	if why := planned.Cluster.Policy.Paused; why != "" {
		blockers = append(blockers, "the cluster is paused: "+why)
	}
	if planned.Rollout.QuorumLost && len(planned.Rollout.Stages) > 0 && !planned.replacesDeadNode {
		blockers = append(blockers, "etcd has lost quorum, so no node is replaced until it has recovered")
	}
	for _, blocked := range planned.Plan.Blocked {
		blockers = append(blockers, blocked.String())
	}

	for _, stage := range planned.Rollout.Stages {
		replacesOnlyVoter := len(stage.Instances) > 0 && len(stage.Margins) > 0 && stage.Margins[0].Voters == 1
		if replacesOnlyVoter && !planned.Cluster.Rolling[stage.Group].AllowDowntime {
			blockers = append(blockers,
				`the only control-plane node is not replaced until the Cluster has the annotation quorate.dev/allow-downtime: "true"`)
		}
	}

	blockers = append(blockers, planned.Blockers...)
	if planned.Halted() {
		blockers = append(blockers, "a rollout has halted, so no instance is replaced")
	}
	return blockers
}
