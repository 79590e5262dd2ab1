package render

import (
	"fmt"
	"io"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// Markdown writes the plan as a table for a pull request, in the order of the steps.
func Markdown(w io.Writer, p Plan) error {
	b := &strings.Builder{}
	fmt.Fprintf(b, "### %s in %s: %s\n", cell(p.Cluster), cell(p.Region), p.Summary())
	for _, warning := range p.allWarnings() {
		fmt.Fprintf(b, "\n> **Warning:** %s\n", cell(warning))
	}
	sentences, annotation := p.firstPlanText()
	for _, sentence := range sentences {
		fmt.Fprintf(b, "\n%s\n", sentence)
	}
	if annotation != "" {
		fmt.Fprintf(b, "\n`%s`\n", annotation)
	}
	if len(p.Lines) > 0 {
		b.WriteString("\n| # | effect | resource | change | why |\n| --- | --- | --- | --- | --- |\n")
	}
	for i, l := range p.Lines {
		why := cell(l.reason())
		if cause := p.FirstPlan.cause(l.Change.Ref); cause != "" {
			why += "<br>" + cause
		}
		if l.Irreversible {
			why += "<br>**Cannot be undone:** " + irreversibleNote
		}
		fmt.Fprintf(b, "| %d | %s | `%s` | %s | %s |\n", i+1, l.Change.Effect, Code(l.Change.Ref.String()), fieldCells(l.Change.Fields), why)
	}
	markdownRollout(b, p.Rollout)
	for _, k := range p.Kept {
		fmt.Fprintf(b, "\n`%s` stays: %s\n", Code(k.Ref.String()), cell(k.Reason))
	}
	markdownUnmanaged(b, p.Unmanaged)
	for _, n := range p.Notes {
		fmt.Fprintf(b, "\n`%s`: %s\n", Code(n.Ref.String()), cell(n.Text))
	}
	for _, m := range p.Instances {
		fmt.Fprintf(b, "\nInstance %s is terminated.\n", cell(instance(m)))
	}
	for _, l := range p.aged() {
		fmt.Fprintf(b, "\n%s\n", cell(l.String()))
	}
	markdownCost(b, p)
	_, err := io.WriteString(w, b.String())
	return err
}

func markdownUnmanaged(b *strings.Builder, unmanaged []diff.Unmanaged) {
	if len(unmanaged) == 0 {
		return
	}
	fmt.Fprintf(b, "\n<details><summary>Unmanaged (not in the manifests, and kept): %d</summary>\n\n", len(unmanaged))
	for _, u := range unmanaged {
		fmt.Fprintf(b, "- `%s`\n", Code(u.String()))
	}
	b.WriteString("\n</details>\n")
}

func fieldCells(fields []diff.FieldChange) string {
	var lines []string
	for _, f := range fields {
		if f.Have == "" && f.Want == "" { // "and 3 more"
			lines = append(lines, cell(f.Path))
			continue
		}
		have, want := shown(f.Have, f.Want)
		lines = append(lines, fmt.Sprintf("`%s`: `%s` → `%s`", Code(f.Path), Code(have), Code(want)))
		if f.CutsAccess() {
			lines = append(lines, "**Destructive:** "+cell(f.Reason.String()))
		}
	}
	return strings.Join(lines, "<br>")
}

// escapes make text from a manifest or from AWS plain inside a table cell: it must not end the
// cell, start a link or an element, or mention a user or an issue. A backslash would take
// away the meaning of the one that is put behind it, and an entity stands for any character.
var escapes = strings.NewReplacer(`\`, `\\`, "|", `\|`, "\n", " ", "\r", " ", "&", "&amp;", "<", "&lt;", "[", `\[`,
	"@", "@\u200b", "#", "#\u200b", "://", ":\u200b//", "`", "'")

func cell(text string) string { return escapes.Replace(printable.Line(text)) }

// codeEscapes keep a backslash away from the pipe behind it: the pair would end the cell.
var codeEscapes = strings.NewReplacer(`\|`, `\ \|`, "|", `\|`, "\n", " ", "\r", " ", "`", "'")

// Code is a text for the inside of a span of code, also in a table.
func Code(text string) string { return codeEscapes.Replace(printable.Keep(text)) }
