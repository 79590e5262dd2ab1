package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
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
	fmt.Fprintf(&b, "### Quorate: %s\n\n%s\n", title(state), span(why.String()))
	f.table(&b)
	f.problems(&b)
	f.ruled(&b)
	for _, r := range f.sorted() {
		r.fold(&b, max(2000, roomForPlans/len(f.rows)))
	}
	f.footer(&b)
	return b.String()
}

func title(state commitstatus.State) string {
	return map[commitstatus.State]string{
		commitstatus.Success: "what a merge would do", commitstatus.Pending: "not planned yet",
		commitstatus.Failure: "this must not be merged as it is", commitstatus.Error: "no plan could be made",
	}[state]
}

func (f finding) table(b *strings.Builder) {
	if len(f.rows)+len(f.touched.broken) == 0 {
		return
	}
	b.WriteString("\n| cluster | | risk | steps | rollout | etcd at the narrowest | cost a month |\n| --- | --- | --- | ---: | --- | --- | ---: |\n")
	for _, r := range f.sorted() {
		risk, steps := r.risk.String(), fmt.Sprint(r.steps)
		if r.plan == "" {
			risk, steps = "unknown", "–"
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %s | %s |\n", span(r.name), r.word, risk, steps, cmp.Or(duration(r.seconds), "–"), cmp.Or(r.margin, "–"), cmp.Or(r.cost, "–"))
	}
	for _, name := range f.touched.broken {
		fmt.Fprintf(b, "| %s | not valid | unknown | – | – | – | – |\n", span(name))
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
	fmt.Fprintf(b, "\n**%d problems in the manifests**\n\n", len(all))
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
		fmt.Fprintf(b, "\n%s is valid, and means the same to every cluster as before.\n", span(rules.File))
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
	b.WriteString("\nThey count from the merge on, also for what is in progress then. The present ones count beside them until they allow this change, as they would the riskiest one.\n")
}

// fold hides a plan behind its summary, cut at a line if it is longer than its room.
func (r row) fold(b *strings.Builder, room int) {
	fmt.Fprintf(b, "\n<details><summary><code>%s</code>: %s</summary>\n", element(r.name), element(r.why.String()))
	for _, note := range r.notes {
		fmt.Fprintf(b, "\n> `%s`\n", render.Code(printable.Shorten(note, maxNote)))
	}
	if r.body != "" {
		b.WriteString("\n" + host.Cut(r.body, room, func(kept, lines int) string {
			return fmt.Sprintf("**Cut here**, after %d of %d lines. %s.", kept, lines, r.rest())
		}))
		fmt.Fprintf(b, "\nPlan `%.12s`, of what AWS had at %s (`%.12s`).", r.plan, clock(r.at), r.seen)
		if r.link != "" {
			fmt.Fprintf(b, " [The page of this plan](<%s>)", r.link)
		}
		b.WriteString("\n")
	}
	b.WriteString("\n</details>\n")
}

// rest says where all of the plan is.
func (r row) rest() string {
	if r.link != "" {
		return fmt.Sprintf("[All of it](<%s>)", r.link)
	}
	return fmt.Sprintf("All of it: `quorate plan` %s, at this commit", span(r.path))
}

// footer says what the findings are bound to.
func (f finding) footer(b *strings.Builder) {
	fmt.Fprintf(b, "\nOf commit `%.12s`, to be merged into `%s` at `%.12s`; %s. A new commit, here or there, is planned again.\n",
		f.pr.Head, render.Code(clip(f.pr.Base)), f.pr.BaseCommit, clock(f.at))
	b.WriteString("\n<sub>Say `/quorate plan`, `explain`, `pause REASON`, `resume`, `roll GROUP` or `approve`.</sub>\n")
}

func clock(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// span is a text as it is, in a span of code: on one line, without what cannot be printed.
func span(text string) string {
	if text = clip(text); text == "" {
		return "–"
	}
	return "`" + render.Code(text) + "`"
}

// clip makes one printable line of what a user wrote.
func clip(text string) string { return printable.Shorten(text, maxSpan) }

// element is for the inside of an HTML element.
func element(text string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b", "#", "#\u200b", "://", ":\u200b//", "`", "'", "[", "&#91;", "*", "&#42;", "_", "&#95;").Replace(clip(text))
}
