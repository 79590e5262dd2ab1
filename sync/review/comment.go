package review

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

const (
	// commentName identifies the plan comment among the service's comments.
	commentName = "plan"
	// maxPlanBytes is the space that all plans in one comment share. GitHub limits a comment to 65,536 characters.
	maxPlanBytes = 50_000
	// minDetailsBytes is the space that the details of each plan get, however many plans there are.
	minDetailsBytes = 500
	// maxListed limits the number of items in a list, such as problems or cluster names.
	maxListed = 50
	// maxSpan limits a text that comes from a manifest, from AWS or from a user, in characters.
	maxSpan = 400
	// maxNote limits a note below a plan's summary, in characters.
	maxNote = 1500
)

// renderComment returns the plan comment in Markdown. It starts with a hidden line that records which commit it shows.
// Untrusted text is put in code spans or escaped by the renderer, so that it cannot create a link, mention a user or start any
// markup.
func (res reviewResult) renderComment() string {
	var b strings.Builder
	state, why := res.rollUpStatus()
	b.WriteString(headMark(res.pr.Head) + "\n")
	if len(res.plans) == 0 || len(res.impact.errorProblems()) > 0 {
		title := commentTitles[state]
		if state == commitstatus.Success && len(res.impact.ruleChanges) > 0 {
			title = "the rules change"
		}
		fmt.Fprintf(&b, "### Quorate: %s\n\n%s\n", title, codeSpan(why.String()))
	}
	if len(res.impact.invalidClusters) > 0 {
		fmt.Fprintf(&b, "\nNot planned, because the manifests are invalid: %s.\n", codeSpanList(res.impact.invalidClusters))
	}

	groups := res.groupByHeadline()
	for _, plans := range groups {
		res.writeSummary(&b, plans)
	}
	res.writeProblems(&b)
	res.writeRuleChanges(&b)

	// All summaries come before any details, so that the host's limit on a comment never hides one.
	share := (maxPlanBytes - b.Len()) / max(1, len(res.plans))
	for _, plan := range slices.Concat(groups...) {
		details := plan.truncateDetails(max(share, minDetailsBytes))
		if len(res.plans) > 1 {
			details = render.FoldDetails(plan.name, details)
		}
		b.WriteString(details)
	}

	res.writeFooter(&b)
	return b.String()
}

// commentTitles has the title of a comment without plans, by the state of the pull request's status.
var commentTitles = map[commitstatus.State]string{
	commitstatus.Success: "no cluster changes",
	commitstatus.Pending: "not planned yet",
	commitstatus.Failure: "fix this before merging",
	commitstatus.Error:   "planning failed",
}

// groupByHeadline groups the plans that have the same headline and state. Groups that block the merge come first, then the
// riskiest.
func (res reviewResult) groupByHeadline() [][]clusterPlan {
	plans := res.sortedPlans()
	slices.SortStableFunc(plans, func(a, b clusterPlan) int {
		return cmp.Or(severity(b.state)-severity(a.state), cmp.Compare(b.risk, a.risk))
	})

	var groups [][]clusterPlan
	for _, plan := range plans {
		i := slices.IndexFunc(groups, func(g []clusterPlan) bool {
			return g[0].summary.Headline == plan.summary.Headline && g[0].state == plan.state
		})
		if i >= 0 {
			groups[i] = append(groups[i], plan)
		} else {
			groups = append(groups, []clusterPlan{plan})
		}
	}
	return groups
}

// describeNeeds says who must approve the pull request, for all its clusters together.
func (res reviewResult) describeNeeds() string {
	if why := res.unknownRisk(); why.IsSet() {
		return "The approvals are not known yet: " + why.Cause() + "."
	}
	return res.needs().String()
}

// changesEnvironment reports whether the pull request moves the cluster to another environment.
func (res reviewResult) changesEnvironment(plan clusterPlan) bool {
	before, exists := res.impact.baseManifests[plan.name]
	if !exists {
		return false
	}

	baseRules := res.impact.baseRules
	return baseRules.EnvironmentFor(before).Name != baseRules.EnvironmentFor(plan.file).Name
}

// writeSummary writes one merged summary for a group of plans, followed by their distinct notes.
func (res reviewResult) writeSummary(b *strings.Builder, plans []clusterPlan) {
	var names, notes []string
	var summaries []render.Summary
	for _, plan := range plans {
		if plan.hasEffect() || (plan.state == commitstatus.Success && res.changesEnvironment(plan)) {
			plan.summary.Add("Needs", res.describeNeeds())
		}
		plan.summary.Add("Starts", res.describeStart(plan)...)
		plan.summary.Add("Also pending", plan.pending)
		if plan.hasEffect() && len(plan.confirmedRisks) > 0 {
			plan.summary.AddRisk("⚠ adds a " + slices.Max(plan.confirmedRisks).String() + " confirmation")
		}

		names = append(names, plan.name)
		summaries = append(summaries, plan.summary)
		if res.changesEnvironment(plan) {
			plan.notes = append(slices.Clip(plan.notes), "⚠ "+plan.name+" moves to another environment, which is a change of the rules.")
		}
		for _, note := range plan.notes {
			if !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}

	merged := render.Merge(names, summaries)
	b.WriteString("\n" + merged.Markdown(strings.Join(names, ", ")))
	for _, note := range notes {
		fmt.Fprintf(b, "\n%s\n", render.EscapeProse(printable.Shorten(note, maxNote)))
	}
	res.writeOverrides(b, plans)
}

// writeProblems lists up to maxListed problems in the manifests, each with its location.
func (res reviewResult) writeProblems(b *strings.Builder) {
	all := slices.SortedStableFunc(slices.Values(res.impact.problems), func(a, b desired.Problem) int {
		return cmp.Compare(a.Severity, b.Severity) // an error before a warning
	})
	if len(all) == 0 {
		return
	}

	fmt.Fprintf(b, "\n**%s in the manifests**\n\n", printable.Count(len(all), "problem"))
	for _, problem := range all[:min(len(all), maxListed)] {
		fmt.Fprintf(b, "- %s\n", formatProblem(problem))
	}
	if more := len(all) - maxListed; more > 0 {
		fmt.Fprintf(b, "- %s; `quorate validate` lists them all\n", printable.AndMore(more))
	}
}

func formatProblem(problem desired.Problem) string {
	location := problem.File
	if problem.Line > 0 {
		location += fmt.Sprintf(":%d", problem.Line)
	}
	if problem.Path != "" {
		location += " " + problem.Path
	}

	text := codeSpan(location) + ": " + codeSpan(problem.Message)
	if problem.Severity != desired.Error {
		return "warning, " + text
	}
	return text
}

// writeRuleChanges lists how a change to quorate.yaml affects the rules of each cluster.
func (res reviewResult) writeRuleChanges(b *strings.Builder) {
	if !res.impact.rulesChanged || len(res.impact.errorProblems()) > 0 {
		return
	}

	if res.impact.baseRules.HasApprovals() {
		fmt.Fprintf(b, "\n**Needs:** %s\n", render.EscapeProse(res.describeNeeds()))
	}
	if len(res.impact.ruleChanges) == 0 {
		fmt.Fprintf(b, "\n%s is valid, and no cluster gets different rules.\n", codeSpan(rules.File))
		return
	}

	b.WriteString("\n**The rules change**\n\n")
	changes := res.impact.ruleChanges
	for _, change := range changes[:min(len(changes), maxListed)] {
		scope := "For all clusters together:"
		if len(change.Clusters) > 0 {
			scope = "For " + codeSpanList(change.Clusters) + ":"
		}

		fmt.Fprintf(b, "- %s\n", scope)
		for _, line := range change.Differences {
			fmt.Fprintf(b, "  - %s\n", codeSpan(line))
		}
	}
	if more := len(changes) - maxListed; more > 0 {
		fmt.Fprintf(b, "- %s\n", printable.AndMore(more))
	}

	b.WriteString("\nThe new rules apply from the merge, also to rollouts in progress.\n")
	res.writeWaitingClusters(b)
}

// truncateDetails returns the plan's collapsible sections, truncated at a line boundary to maxBytes.
func (plan clusterPlan) truncateDetails(maxBytes int) string {
	if plan.details == "" {
		return ""
	}

	return host.TruncateMarkdown(plan.details, maxBytes, func(kept, lines int) string {
		return fmt.Sprintf("**Truncated** after %d of %d lines. %s.", kept, lines, plan.fullPlanHint())
	})
}

// fullPlanHint returns a link to the full plan, or the command that prints it.
func (plan clusterPlan) fullPlanHint() string {
	if plan.url != "" {
		return fmt.Sprintf("[See the full plan](<%s>)", plan.url)
	}
	return fmt.Sprintf("For the full plan, run `quorate plan` on %s at this commit", codeSpan(plan.path))
}

// writeFooter names the planned commit. It has no timestamp, so that the same plan yields the same comment. An edit would make a
// /quorate plan seem older than the comment.
func (res reviewResult) writeFooter(b *strings.Builder) {
	link := ""
	if res.indexURL != "" {
		link = fmt.Sprintf(" [Full plan](<%s>).", res.indexURL)
	}
	fmt.Fprintf(b, "\n<sub>Commit `%.7s` into `%s`.%s To plan again, comment `/quorate plan`.</sub>\n",
		res.pr.Head, render.EscapeCode(shortenText(res.pr.Base)), link)
}

// codeSpan formats untrusted text as a single-line Markdown code span, shortened and without unprintable characters.
func codeSpan(text string) string {
	text = shortenText(text)
	if text == "" {
		return "–"
	}
	return "`" + render.EscapeCode(text) + "`"
}

// shortenText reduces untrusted text to one printable line of at most maxSpan characters.
func shortenText(text string) string { return printable.Shorten(text, maxSpan) }

// codeSpanList formats up to maxListed names as code spans, separated by commas.
func codeSpanList(names []string) string {
	var all []string
	for _, name := range names {
		all = append(all, codeSpan(name))
	}
	return printable.JoinFirst(all, maxListed, ", ")
}

// updateComment creates or updates the plan comment. A pull request that has never changed a cluster gets no comment.
func (s *Service) updateComment(ctx context.Context, result reviewResult) error {
	body := result.renderComment()
	if body == result.lastComment || result.impact.alreadyMerged {
		return nil
	}

	// The pull request may have been merged while this plan was made. What was reviewed stays.
	_, isOpen := s.open[result.pr.Number]
	if !isOpen && strings.Contains(result.lastComment, headMark(result.pr.Head)) {
		return nil
	}

	hasNothingToShow := result.impact.isEmpty() && !result.refused.IsSet()
	if hasNothingToShow && result.lastComment == "" {
		// An earlier process may have written a comment, which must not keep showing an old plan.
		ownComments, err := s.cfg.Host.StickyComments(ctx, result.pr.Number)
		if err != nil {
			return err
		}
		if _, hasComment := ownComments[commentName]; !hasComment {
			return nil
		}
	}

	comment := host.StickyComment{Name: commentName, Body: body, FullTextURL: result.indexURL}
	if err := s.cfg.Host.UpsertComment(ctx, result.pr.Number, comment); err != nil {
		return err
	}
	result.lastComment = body
	return nil
}
