package review

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// withFindingsOfDifference returns the live plan with the security findings that the pull request needs approvals for. Its own compare
// with the state store.
func withFindingsOfDifference(proposal planning.Proposal) planning.Planned {
	live := proposal.Live
	onlyOwnCounts := proposal.Apart != nil && proposal.Release == "" && !live.Plan.Empty()
	if onlyOwnCounts || len(live.Plan.Forbidden()) > 0 {
		return live
	}

	findings := slices.Clone(proposal.Difference.Security)
	for _, finding := range live.Plan.Security {
		if proposal.Release != "" && !slices.Contains(findings, finding) {
			findings = append(findings, finding)
		}
	}
	live.Plan.Security = findings
	return live
}

// findOwnPlan returns the plan of what the merge causes.
func findOwnPlan(proposal planning.Proposal) planning.Planned {
	if proposal.Apart == nil || proposal.Live.Plan.Empty() {
		return proposal.Live
	}
	return proposal.Apart.Own
}

// describeDifference makes the summary that of the pull request's own change, with all that a reviewer approves. The live plan may have
// more than that, or less.
func (plan *clusterPlan) describeDifference(proposal planning.Proposal) {
	switch apart := proposal.Apart; {
	case apart != nil && proposal.Live.Plan.Empty():
		plan.summary.Headline = apart.Shown.Headline()
		plan.why = noCondition(proposal.Difference.RiskLabel() + ": " + apart.Shown.ShortHeadline(maxStatusHeadline) + "; nothing changes in AWS")
		plan.pending = "The merge takes back what is not applied yet, so nothing changes in AWS: " + apart.Pending + "."
	case apart != nil:
		plan.showApart(proposal)
	case proposal.HasPending:
		plan.notes = append(plan.notes, "This plan may include drift and earlier commits. The pull request "+proposal.Release+
			", so it needs the approvals for those too.")
	}

	// For example, a lower maxSize terminates no node today, but may by the time it is applied.
	shown := findOwnPlan(proposal).Plan.Risks()
	var unseen []diff.Risk
	for risk := range proposal.Difference.Risks() {
		if shown[risk] == 0 && risk > diff.RiskInPlace && risk != diff.RiskSecurity {
			unseen = append(unseen, risk)
		}
	}
	if len(unseen) > 0 {
		slices.Sort(unseen)
		plan.summary.AddRisk("⚠ " + joinRisks(unseen) + " if each group has its maxSize of nodes, and the base branch is applied")
	}
}

// showApart replaces the texts of the live plan with those of the pull request's own.
func (plan *clusterPlan) showApart(proposal planning.Proposal) {
	apart, wholeDetails := *proposal.Apart, plan.details
	plan.summary = render.Summarize(apart.Shown)
	plan.why = noCondition(plan.statusText(apart.Own.Plan.RiskLabel(), apart.Shown))

	// The rollout order would name instances that are gone, or that stand in for others, by the time this change has its turn.
	apart.Shown.Rollout = render.Rollout{}
	plan.details = render.Details(apart.Shown)

	plan.pending = "From drift or earlier commits: " + apart.Pending + ". "
	if proposal.Release == "" {
		plan.pending += "That needs no approval here."
		return
	}

	// A reviewer must be able to read all that the approval is for.
	plan.pending += "⚠ The pull request " + proposal.Release + ", so it needs the approvals of the whole plan (" +
		proposal.Live.Plan.RiskLabel() + ")."
	plan.details += render.FoldDetails("the whole plan", wholeDetails)
}

func joinRisks(risks []diff.Risk) string { return printable.JoinFirst(risks, len(risks), ", ") }
