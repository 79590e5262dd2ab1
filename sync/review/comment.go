package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

const (
	// commentName finds our comment again.
	commentName = "plan"
	// roomForPlans is shared by the plans of one comment, in bytes: GitHub takes 65,536 characters in all.
	roomForPlans = 50_000
	// maxListed bounds the problems that are listed one by one.
	maxListed = 50
	// maxSpan bounds a text from a manifest, from AWS or from a person, in characters.
	maxSpan = 400
	// maxNote bounds a sentence of ours, with what it lists.
	maxNote = 1500
)

// comment is the one that is kept on the pull request, in markdown. It begins with hidden lines by which
// [showing] finds what it shows. Text that is not ours stands in code spans or was escaped by the renderer, so
// that it links to nothing, mentions no user and begins nothing.
func (f finding) comment() string {
	var b strings.Builder
	state, why := f.verdict()
	f.showing().mark(&b)
	if len(f.rows) == 0 || len(f.touched.errors()) > 0 {
		fmt.Fprintf(&b, "### Quorate: %s\n\n%s\n", title(state), span(why.String()))
	}
	if len(f.touched.broken) > 0 {
		fmt.Fprintf(&b, "\nNot planned, because the manifests are invalid: %s.\n", spans(f.touched.broken))
	}
	groups := f.groupByHeadline()
	for _, rows := range groups {
		f.writeSummary(&b, rows)
	}
	f.writeUnapplied(&b)
	f.problems(&b)
	f.ruled(&b)
	// All summaries come before any details, so that the host's limit on a comment never hides one.
	room := max(500, (roomForPlans-b.Len())/max(1, len(f.rows)))
	for _, r := range slices.Concat(groups...) {
		r.writeDetails(&b, room, len(f.rows) > 1)
	}
	f.footer(&b)
	return b.String()
}

func title(state commitstatus.State) string {
	return map[commitstatus.State]string{
		commitstatus.Success: "no cluster changes", commitstatus.Pending: "not planned yet",
		commitstatus.Failure: "fix this before merging", commitstatus.Error: "planning failed",
	}[state]
}

// groupByHeadline puts the clusters with the same change together. Those that cannot be merged come first, then the riskiest.
func (f finding) groupByHeadline() (groups [][]row) {
	rows := f.sorted()
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Or(severity(b.state)-severity(a.state), cmp.Compare(b.risk, a.risk)) })
	for _, r := range rows {
		if i := slices.IndexFunc(groups, func(g []row) bool { return g[0].summary.Headline == r.summary.Headline && g[0].state == r.state }); i >= 0 {
			groups[i] = append(groups[i], r)
		} else {
			groups = append(groups, []row{r})
		}
	}
	return groups
}

// listRequirements returns those of the cluster's environment. A cluster that moves out of one must still satisfy it.
func (f finding) listRequirements(r row) (lines []string) {
	if old := f.leavesEnvironment(r); old != "" {
		needs := f.rules.Requirements(f.touched.branch[r.name].File, diff.Risks(), f.at)
		return []string{fmt.Sprintf("⚠ The cluster leaves the environment %s, whose rules still apply to this change: %s", old, strings.Join(needs, " "))}
	}
	return []string{strings.Join(f.rules.Requirements(r.file, r.risks, f.at), " ")}
}

// leavesEnvironment is the name of the environment that the cluster is moved out of, or empty.
func (f finding) leavesEnvironment(r row) string {
	before, exists := f.touched.branch[r.name]
	if old := f.rules.Of(before.File).Name; exists && old != f.rules.Of(r.file).Name {
		return old
	}
	return ""
}

func (f finding) writeSummary(b *strings.Builder, rows []row) {
	var names, notes []string
	var summaries []render.Summary
	for _, r := range rows {
		if r.state == commitstatus.Success && (r.risk != diff.RiskNothing || f.leavesEnvironment(r) != "") {
			r.summary.Add("Needs", f.listRequirements(r)...)
		}
		names = append(names, r.name)
		summaries = append(summaries, r.summary)
		for _, note := range r.notes {
			if !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	b.WriteString("\n" + render.Merge(names, summaries).Markdown(strings.Join(names, ", ")))
	for _, note := range notes {
		fmt.Fprintf(b, "\n%s\n", render.Prose(printable.Shorten(note, maxNote)))
	}
}

// problems are listed with their places and what to do, as far as there is room.
func (f finding) problems(b *strings.Builder) {
	all := slices.SortedStableFunc(slices.Values(f.touched.problems), func(a, b desired.Problem) int {
		return cmp.Compare(a.Severity, b.Severity) // an error before a warning
	})
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(b, "\n**%s in the manifests**\n\n", printable.Count(len(all), "problem"))
	for _, p := range all[:min(len(all), maxListed)] {
		place := p.File
		if p.Line > 0 {
			place = fmt.Sprintf("%s:%d", p.File, p.Line)
		}
		if p.Path != "" {
			place = place + " " + p.Path
		}
		warning := ""
		if p.Severity != desired.Error {
			warning = "warning, "
		}
		fmt.Fprintf(b, "- %s%s: %s\n", warning, span(place), span(p.Message))
	}
	if more := len(all) - maxListed; more > 0 {
		fmt.Fprintf(b, "- %s; `quorate validate` lists them all\n", printable.More(more))
	}
}

// ruled tells which clusters go by other rules then.
func (f finding) ruled(b *strings.Builder) {
	if !f.touched.rules || len(f.touched.errors()) > 0 {
		return
	}
	if len(f.touched.ruled) == 0 {
		fmt.Fprintf(b, "\n%s is valid, and no cluster gets different rules.\n", span(rules.File))
		return
	}
	b.WriteString("\n**The rules change**\n\n")
	for _, c := range f.touched.ruled[:min(len(f.touched.ruled), maxListed)] {
		who := "of all clusters together"
		if len(c.Clusters) > 0 {
			who = "of " + spans(c.Clusters)
		}
		fmt.Fprintf(b, "- %s\n", who)
		for _, says := range c.Says {
			fmt.Fprintf(b, "  - %s\n", span(says))
		}
	}
	if more := len(f.touched.ruled) - maxListed; more > 0 {
		fmt.Fprintf(b, "- %s\n", printable.More(more))
	}
	b.WriteString("\nThe new rules apply from the merge, also to rollouts in progress. The current rules stay in force as well, until this change has met their strictest requirements.\n")
}

// writeDetails cuts the folded sections at a line if they are longer than room, in bytes. Among several clusters, each has a
// fold of its own around them.
func (r row) writeDetails(b *strings.Builder, room int, several bool) {
	if r.body == "" {
		return
	}
	body := host.Cut(r.body, room, func(kept, lines int) string {
		return fmt.Sprintf("**Truncated** after %d of %d lines. %s.", kept, lines, r.rest())
	})
	if several {
		body = render.FoldDetails(r.name, body)
	}
	b.WriteString(body)
}

// rest says where all of the plan is.
func (r row) rest() string {
	if r.link != "" {
		return fmt.Sprintf("[See the full plan](<%s>)", r.link)
	}
	return fmt.Sprintf("For the full plan, run `quorate plan` on %s at this commit", span(r.path))
}

// footer says which commit was planned. It has no time, so that an equal plan is an equal comment: an edit would make
// earlier approvals seem older than the plan.
func (f finding) footer(b *strings.Builder) {
	link := ""
	if f.all != "" {
		link = fmt.Sprintf(" [Full plan](<%s>).", f.all)
	}
	fmt.Fprintf(b, "\n<sub>Commit `%.7s` into `%s`.%s Commands: `/quorate plan`, `explain`, `pause REASON`, `resume`, `roll GROUP`, `approve`.</sub>\n",
		f.pr.Head, render.Code(clip(f.pr.Base)), link)
}

// span is a text as it is, in a span of code: on one line, without what cannot be printed.
func span(text string) string {
	if text = clip(text); text == "" {
		return "–"
	}
	return "`" + render.Code(text) + "`"
}

// clip makes one printable line of what a user wrote.
func clip(text string) string { return printable.Shorten(text, maxSpan) }
