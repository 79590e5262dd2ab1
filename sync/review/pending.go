package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// alsoPending is the part of a plan that happens without the pull request too. It is zero if there is none.
type alsoPending struct {
	summary render.Summary
	// risks are those that the pull request's own changes do not have.
	risks []diff.Risk
	// release is [planning.Proposal.Release].
	release string
}

// separatePending makes the summary, the details and the status text of a plan describe the pull request's own changes, with
// the rest beside them.
func (plan *clusterPlan) separatePending(proposal planning.Proposal) {
	if proposal.Undivided != nil {
		plan.notes = append(plan.notes, fmt.Sprintf(
			"This plan may include drift and earlier commits, which could not be separated from this pull request: %v.",
			proposal.Undivided))
	}
	if !proposal.Canceled.Empty() {
		plan.notes = append(plan.notes, "No longer pending after the merge: "+render.HeadlineOf(proposal.Canceled.Changes)+".")
	}

	pendingRisks := proposal.Pending.Plan.Risks()
	if len(pendingRisks) == 0 {
		return
	}

	plan.pending.release = proposal.Release
	ownRisks := proposal.Own.Plan.Risks()
	for _, risk := range plan.risks {
		isOwn := ownRisks[risk] > 0 || slices.Contains(plan.confirmedRisks, risk)
		if pendingRisks[risk] > 0 && !isOwn {
			plan.pending.risks = append(plan.pending.risks, risk)
		}
	}

	own := proposal.Own.Render()
	pending := proposal.Pending.Render().OnlyChanges()
	plan.summary = render.Summarize(own)
	if proposal.Release != "" && len(ownRisks) == 0 {
		plan.summary.Headline = "releases what is pending"
	}
	plan.pending.summary = render.Summarize(pending)
	plan.details = render.Details(own) + render.FoldDetails("what is also pending", render.Details(pending))

	// The host cuts the end off a long text, so the risks come first.
	label := fmt.Sprintf("%s (also pending: %s)", proposal.Own.Plan.RiskLabel(), proposal.Pending.Plan.RiskLabel())
	plan.why = noCondition(plan.statusText(label, proposal.Own))
}

// listRisks returns the lines that complete the Risk row, which names only the highest risk of the pull request's own changes.
func (plan clusterPlan) listRisks() []string {
	if plan.state != commitstatus.Success {
		return nil
	}

	var lines []string
	if len(plan.confirmedRisks) > 0 {
		lines = append(lines, "⚠ adds a "+slices.Max(plan.confirmedRisks).String()+" confirmation")
	}
	if len(plan.pending.risks) > 0 {
		lines = append(lines, "⚠ from what it releases: "+joinRisks(plan.pending.risks))
	}
	return lines
}

func joinRisks(risks []diff.Risk) string {
	var names []string
	for _, risk := range risks {
		names = append(names, risk.String())
	}
	return strings.Join(names, ", ")
}

// writePending writes a summary of what is also pending. Clusters with the same headline share one.
func writePending(b *strings.Builder, plans []clusterPlan) {
	var headlines, releases []string
	names := map[string][]string{}
	summaries := map[string][]render.Summary{}
	for _, plan := range plans {
		headline := plan.pending.summary.Headline
		if headline == "" {
			continue
		}

		if !slices.Contains(headlines, headline) {
			headlines = append(headlines, headline)
		}
		if release := plan.pending.release; release != "" && !slices.Contains(releases, release) {
			releases = append(releases, release)
		}
		names[headline] = append(names[headline], plan.name)
		summaries[headline] = append(summaries[headline], plan.pending.summary)
	}

	for _, headline := range headlines {
		title := "Also pending in " + strings.Join(names[headline], ", ")
		merged := render.Merge(names[headline], summaries[headline])
		b.WriteString("\n" + merged.Markdown(title))
	}

	const origin = "\nWhat is also pending comes from drift or earlier commits. "
	switch {
	case len(releases) > 0:
		fmt.Fprintf(b, origin+"This pull request %s, so it needs the approvals for that too.\n", printable.JoinWithAnd(releases))
	case len(headlines) > 0:
		b.WriteString(origin + "It does not wait for this pull request, and needs no approval here.\n")
	}
}
