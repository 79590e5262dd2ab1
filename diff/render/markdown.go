package render

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/printable"
)

// Markdown writes plans for a pull request. It writes one overview table for each set of clusters whose change has the same
// one-line description, followed by the collapsed details of each plan.
func Markdown(w io.Writer, plans ...Plan) error {
	var byHeadline orderedGroups[string, Plan]
	for _, plan := range plans {
		byHeadline.add(plan.Headline(), plan)
	}

	var tables []string
	for _, group := range byHeadline.all() {
		var clusters []string
		var summaries []Summary
		for _, plan := range group {
			clusters = append(clusters, plan.Cluster)
			summaries = append(summaries, Summarize(plan))
		}
		tables = append(tables, Merge(clusters, summaries).Markdown(strings.Join(clusters, ", ")))
	}

	text := strings.Join(tables, "\n")
	for _, plan := range plans {
		if len(plans) == 1 {
			text += Details(plan)
		} else {
			text += FoldDetails(plan.Cluster, Details(plan))
		}
	}

	_, err := io.WriteString(w, text)
	return err
}

// FoldDetails wraps the details of one cluster in a collapsed section with the cluster's name. It returns "" for empty details.
func FoldDetails(cluster, details string) string {
	if details == "" {
		return ""
	}
	return fmt.Sprintf("\n<details><summary>Details of %s</summary>\n%s\n</details>\n", EscapeProse(cluster), details)
}

// Details returns everything but the summary as collapsed Markdown sections. The most important sections come first, because
// Git hosts limit the length of a comment.
func Details(p Plan) string {
	return foldSection("Security changes", fenceDiff(securityDiff(p.Security))) +
		foldSection("Settings", markdownSettings(p.changedSettings())) +
		foldSection("Rollout order", markdownRollout(p.Rollout)) +
		foldSection("AWS resources: "+p.Summary(), markdownChanges(p)) +
		foldSection("Notes", markdownNotes(p))
}

// foldSection returns a collapsed section, or "" if it has no body.
func foldSection(title, body string) string {
	if body == "" {
		return ""
	}
	return fmt.Sprintf("\n<details><summary>%s</summary>\n\n%s\n</details>\n", title, body)
}

// markdownSettings formats the changed settings as a diff code block, which Git hosts color. Every line has a prefix, so that
// no value can close the block.
func markdownSettings(settings []diff.Setting) string {
	describeEdit := func(s diff.Setting) string { return fmt.Sprintf("%t %q %q %q", s.Group == "", s.Path, s.Have, s.Want) }

	b := &strings.Builder{}
	lastHeading := ""
	for _, alike := range groupAlike(settings, describeEdit) {
		if heading := nameManifests(alike); heading != lastHeading {
			lastHeading = heading
			b.WriteString(heading)
		}
		writeDiff(b, alike[0].Path, alike[0].Have, alike[0].Want)
	}
	return fenceDiff(b.String())
}

// nameManifests returns the lines of a diff that say whose settings follow.
func nameManifests(settings []diff.Setting) string {
	if settings[0].Group == "" {
		return "@@ Cluster @@\n"
	}

	var groups []string
	for _, setting := range settings {
		groups = append(groups, printable.Line(setting.Group))
	}
	if len(groups) == 1 {
		return "@@ InstanceGroup " + groups[0] + " @@\n"
	}

	b := &strings.Builder{}
	fmt.Fprintf(b, "@@ %d InstanceGroups @@\n", len(groups))
	writeWrapped(b, "# ", strings.Join(groups, ", "))
	return b.String()
}

func fenceDiff(lines string) string {
	if lines == "" {
		return ""
	}
	return "```diff\n" + lines + "```\n"
}

// securityDiff formats the findings as diff lines.
func securityDiff(findings []security.Finding) string {
	b := &strings.Builder{}
	for _, f := range findings {
		fmt.Fprintf(b, "@@ %s: %s @@\n", printable.Line(f.Category), printable.Line(f.Summary))
		writeDiff(b, f.Path, f.Before, f.After)
		if f.At != "" {
			fmt.Fprintf(b, "# read what is not shown at %s\n", printable.Line(f.At))
		}
	}
	return b.String()
}

// writeDiff writes the old value of a field as "-" lines and the new value as "+" lines.
func writeDiff(b *strings.Builder, path, have, want string) {
	writeDiffSide(b, "-", path, have)
	writeDiffSide(b, "+", path, want)
}

// writeDiffSide writes a value as YAML, with the sign before each line. It writes nothing for an empty value.
func writeDiffSide(b *strings.Builder, sign, path, value string) {
	value = strings.TrimRight(value, "\n")
	if value == "" {
		return
	}

	if !strings.Contains(value, "\n") {
		fmt.Fprintf(b, "%s %s: %s\n", sign, printable.Line(path), printable.StripUnprintable(value))
		return
	}

	fmt.Fprintf(b, "%s %s: |\n", sign, printable.Line(path))
	for line := range strings.SplitSeq(value, "\n") {
		line = strings.ReplaceAll(line, "\t", "  ")
		fmt.Fprintf(b, "%s   %s\n", sign, printable.StripUnprintable(line))
	}
}

// markdownChanges formats the changes as a numbered list, each with its details in a nested list.
func markdownChanges(p Plan) string {
	if len(p.Lines) == 0 {
		return ""
	}

	b := &strings.Builder{}
	for i, alike := range p.groupAlikeLines() {
		line := alike[0]
		marker := fmt.Sprintf("%d. ", i+1)
		fmt.Fprintf(b, "%s%s %s\n", marker, line.Change.Effect, codeSpan(line.Change.Ref.String()))

		details := fieldLines(line.Change.Fields)
		if line.Change.Reason.IsSet() && line.Change.Effect != diff.Delete {
			details = append(details, EscapeProse(line.reason()))
		}
		if cause := p.FirstPlan.describeCause(line.Change.Ref); cause != "" {
			details = append(details, EscapeProse(cause))
		}
		if line.Irreversible {
			details = append(details, "**Cannot be undone:** "+irreversibleNote)
		}
		if len(alike) > 1 {
			details = append(details, p.nameAlike(alike[1:], codeSpan))
		}

		indent := strings.Repeat(" ", len(marker)) // a nested list must be indented by the width of its parent's marker
		for _, detail := range details {
			fmt.Fprintf(b, "%s- %s\n", indent, detail)
		}
	}

	for _, termination := range p.listTerminations() {
		fmt.Fprintf(b, "1. %s\n", EscapeProse(termination))
	}
	return b.String()
}

// internalField matches the fields that Markdown output omits: hashes, and fields that the rollout order already shows.
var internalField = regexp.MustCompile(`^(template|etcdSetup|follows|` + diff.InstancesField + `|` + diff.RelabelField + `)$|[hH]ash$`)

// fieldLines returns a line of Markdown for each field that a reviewer needs to see, and for each loss of access.
func fieldLines(fields []diff.FieldChange) []string {
	var lines []string
	for _, field := range fields {
		if !internalField.MatchString(field.Path) {
			lines = append(lines, markdownField(field))
		}
		if field.CutsAccess() {
			lines = append(lines, "**Destructive:** "+EscapeProse(field.Reason.String()))
		}
	}
	return lines
}

func markdownField(field diff.FieldChange) string {
	if isCountOfMore(field) {
		return EscapeProse(field.Path)
	}
	if strings.HasPrefix(field.Have, diff.OpaqueUserData) {
		return "`userData` changes"
	}
	return describeField(field, codeSpan)
}

// markdownNotes returns a bullet list of everything in the plan that is not a change, including the warnings and the reasons to
// wait that do not fit in the overview table.
func markdownNotes(p Plan) string {
	notes := p.firstPlanText()
	for _, request := range p.Confirmations {
		if !request.Confirmed {
			instruction := "To " + EscapeProse(request.Effect) + ", commit this under metadata.annotations of the Cluster: "
			notes = append(notes, instruction+codeSpan(request.Line()))
		}
	}
	for _, sentence := range p.listDrift() {
		notes = append(notes, driftHeading+": "+codeSpan(sentence))
	}

	summary := Summarize(p)
	for _, text := range append(p.listBlockers(), p.listOtherWarnings()...) {
		if !summary.hasLine(text) && !slices.Contains(notes, EscapeProse(text)) {
			notes = append(notes, EscapeProse(text))
		}
	}

	for _, kept := range p.Kept {
		note := codeSpan(kept.Name()) + " stays: " + EscapeProse(kept.Reason)
		if kept.Command != "" {
			note += ". To remove it, once it is unused: " + codeSpan(kept.Command)
		}
		notes = append(notes, note)
	}
	for _, unmanaged := range p.Unmanaged {
		notes = append(notes, "Unmanaged (not in the manifests, and kept): "+codeSpan(unmanaged.String()))
	}

	// Resources with the same note share one bullet.
	var refsByNote orderedGroups[string, string]
	for _, note := range p.Notes {
		refsByNote.add(note.Text, codeSpan(note.Ref.String()))
	}
	for text, refs := range refsByNote.all() {
		notes = append(notes, printable.JoinFirst(refs, maxRowLines, ", ")+": "+EscapeProse(text))
	}

	for _, leftover := range p.leftoversWithAge() {
		notes = append(notes, EscapeProse(leftover.String()))
	}

	if len(notes) == 0 {
		return ""
	}
	return "- " + strings.Join(notes, "\n- ") + "\n"
}

// proseEscapes makes text from a manifest or from AWS inert in a table cell: it must not end the cell, start a link or an HTML
// element, or mention a user or an issue. Backslashes are escaped because they would cancel the escape that follows them, and
// ampersands because an HTML entity can stand for any character.
var proseEscapes = strings.NewReplacer(
	`\`, `\\`,
	"*", `\*`,
	"~", `\~`,
	"$", `\$`,
	"|", `\|`,
	"\n", " ",
	"\r", " ",
	"&", "&amp;",
	"<", "&lt;",
	"[", `\[`,
	"@", "@\u200b",
	"#", "#\u200b",
	"://", ":\u200b//",
	"`", "'",
)

// EscapeProse escapes text for use in a line of Markdown, including a table cell.
func EscapeProse(text string) string { return proseEscapes.Replace(printable.Line(text)) }

// codeEscapes escapes pipes. It also separates a backslash from a pipe that follows it, because that pair would end the table
// cell.
var codeEscapes = strings.NewReplacer(`\|`, `\ \|`, "|", `\|`, "\n", " ", "\r", " ", "`", "'")

// EscapeCode escapes text for use inside a Markdown code span, including one in a table cell.
func EscapeCode(text string) string { return codeEscapes.Replace(printable.StripUnprintable(text)) }

func codeSpan(text string) string { return "`" + EscapeCode(text) + "`" }
