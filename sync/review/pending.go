package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// isSetApart reports whether the live plan has changes that neither come from the pull request nor wait for it.
func isSetApart(proposal planning.Proposal) bool {
	return proposal.HasPending && proposal.Release == ""
}

// withFindingsOfDifference returns the live plan with the security findings that the pull request needs approvals for. Its own compare
// with the state store.
func withFindingsOfDifference(proposal planning.Proposal) planning.Planned {
	live := proposal.Live
	if isSetApart(proposal) || len(live.Plan.Forbidden()) > 0 {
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

// describeDifference makes the summary show all that a reviewer approves, which the live plan alone may not.
func (plan *clusterPlan) describeDifference(proposal planning.Proposal) {
	if proposal.HasPending && proposal.Release != "" {
		plan.notes = append(plan.notes, "This plan may include drift and earlier commits. The pull request "+proposal.Release+
			", so it needs the approvals for those too.")
	}

	if isSetApart(proposal) {
		difference := proposal.RenderDifference()
		summary, details := render.SummarizeEdit(difference)

		plan.wholePlan = plan.summary
		plan.summary = summary
		plan.details = details + render.FoldDetails("the whole plan", plan.details)

		// The host cuts the end off a long text, so the risks come first.
		label := fmt.Sprintf("%s (with what is also pending: %s)", proposal.Difference.RiskLabel(), proposal.Live.Plan.RiskLabel())
		plan.why = noCondition(plan.statusText(label, difference))
		return
	}

	// For example, a lower maxSize terminates no node today, but may by the time it is applied.
	live := proposal.Live.Plan.Risks()
	var unseen []diff.Risk
	for risk := range proposal.Difference.Risks() {
		if live[risk] == 0 && risk > diff.RiskInPlace && risk != diff.RiskSecurity {
			unseen = append(unseen, risk)
		}
	}
	if len(unseen) > 0 {
		slices.Sort(unseen)
		plan.summary.AddRisk("⚠ " + joinRisks(unseen) + " if each group has its maxSize of nodes, and the base branch is applied")
	}
}

func joinRisks(risks []diff.Risk) string { return printable.JoinFirst(risks, len(risks), ", ") }

// writeWholePlans writes the summaries of the plans that include what is also pending. Clusters with the same headline share one.
func writeWholePlans(b *strings.Builder, plans []clusterPlan) {
	var headlines []string
	names := map[string][]string{}
	summaries := map[string][]render.Summary{}
	for _, plan := range plans {
		headline := plan.wholePlan.Headline
		if headline == "" {
			continue
		}

		if !slices.Contains(headlines, headline) {
			headlines = append(headlines, headline)
		}
		names[headline] = append(names[headline], plan.name)
		summaries[headline] = append(summaries[headline], plan.wholePlan)
	}

	for _, headline := range headlines {
		title := "With what is also pending in " + strings.Join(names[headline], ", ")
		b.WriteString("\n" + render.Merge(names[headline], summaries[headline]).Markdown(title))
	}
	if len(headlines) > 0 {
		b.WriteString("\nWhat is also pending comes from drift or earlier commits. It does not wait for this pull request, and needs no approval here.\n")
	}
}
