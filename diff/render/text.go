package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
)

// effectSymbols mark the changes in text output, with the +, ~ and - that Terraform plans use.
var effectSymbols = map[diff.Effect]string{
	diff.Create:  "+",
	diff.InPlace: "~",
	diff.Roll:    "↻",
	diff.Replace: "±",
	diff.Delete:  "-",
	diff.Retire:  "⊖",
	diff.Forbid:  "✗",
}

// A Painter colors text according to what a change does, such as create or delete. [Plain] is the one for output without color.
type Painter func(effect diff.Effect, text string) string

// Plain is a [Painter] that adds no color.
func Plain(_ diff.Effect, text string) string { return text }

// Text writes the plan for a terminal. It writes an overview table, and then one line for each change in apply order. Below each
// change are the fields that differ and, if it replaces or deletes something or is refused, the reason. A change that many
// resources share is written once, in the place of the first.
func Text(w io.Writer, p Plan, paint Painter) error {
	b := &strings.Builder{}
	hasAllowedChange := p.anyChange(func(c diff.Change) bool { return c.Effect != diff.Forbid })
	if hasAllowedChange || len(p.Security) > 0 {
		summary := Summarize(p)
		printedInFull := []string{"Warnings", "Refused", "Drift", "Confirm"}
		summary.Rows = slices.DeleteFunc(summary.Rows, func(r Row) bool { return slices.Contains(printedInFull, r.Label) })
		summary.writeText(b, p.Cluster)
	}

	fmt.Fprintf(b, "Plan for %s in %s: %s\n", p.Cluster, p.Region, p.Summary())
	for _, warning := range p.allWarnings() {
		fmt.Fprintf(b, "  warning: %s\n", printable.Line(warning))
	}

	for _, alike := range p.groupAlikeLines() {
		line := alike[0]
		writeChange(b, line, paint)
		if cause := p.FirstPlan.describeCause(line.Change.Ref); cause != "" {
			fmt.Fprintf(b, "      %s\n", cause)
		}
		if len(alike) > 1 {
			writeWrapped(b, "      ", p.nameAlike(alike[1:], printable.Line))
		}
	}

	if len(p.Security) > 0 {
		b.WriteString("  Security changes:\n")
	}
	for line := range strings.Lines(securityDiff(p.Security)) {
		b.WriteString("      " + line)
	}

	writeRollout(b, p.Rollout)
	writeDrift(b, p)
	writeNotes(b, p, paint)

	for _, sentence := range p.firstPlanText() {
		fmt.Fprintln(b, sentence)
	}
	writeConfirmations(b, p.Confirmations)

	_, err := io.WriteString(w, b.String())
	return err
}

// writeNotes writes what a plan has besides its changes: what it keeps, its notes, and the instances and leftovers of a cluster
// that is deleted.
func writeNotes(b *strings.Builder, p Plan, paint Painter) {
	for _, kept := range p.Kept {
		fmt.Fprintf(b, "  = %s stays: %s\n", printable.Line(kept.Name()), printable.Line(kept.Reason))
		if kept.Command != "" {
			fmt.Fprintf(b, "      to remove it, once it is unused: %s\n", printable.Line(kept.Command))
		}
	}
	if len(p.Unmanaged) > 0 {
		b.WriteString("  Unmanaged (not in the manifests, and kept):\n")
	}
	for _, unmanaged := range p.Unmanaged {
		fmt.Fprintf(b, "      %s\n", printable.Line(unmanaged.String()))
	}

	for _, note := range p.Notes {
		fmt.Fprintf(b, "  i %s: %s\n", note.Ref, printable.Line(note.Text))
	}
	for _, termination := range p.listTerminations() {
		fmt.Fprintf(b, "  %s\n", paint(diff.Delete, "- "+termination))
	}
	for _, leftover := range p.leftoversWithAge() {
		fmt.Fprintf(b, "  ? %s\n", printable.Line(leftover.String()))
	}
}

// writeChange writes one change, with its fields and its reason below it.
func writeChange(b *strings.Builder, line Line, paint Painter) {
	effect := line.Change.Effect
	title := fmt.Sprintf("%s %-8s %s", effectSymbols[effect], effect, line.Change.Ref)
	fmt.Fprintf(b, "  %s\n", paint(effect, title))

	for _, field := range line.Change.Fields {
		if isCountOfMore(field) {
			fmt.Fprintf(b, "      %s\n", field.Path)
			continue
		}

		fmt.Fprintf(b, "      %s\n", describeField(field, printable.Line))
		if field.CutsAccess() {
			fmt.Fprintf(b, "      %s\n", paint(diff.Delete, "destructive: "+printable.Line(field.Reason.String())))
		}
	}

	if effect >= diff.Roll && line.reason() != "" {
		fmt.Fprintf(b, "      %s\n", line.reason())
	}
	if line.Change.ReleasesAddress() {
		fmt.Fprintf(b, "      %s\n", paint(diff.Delete, "cannot be undone: a released Elastic IP cannot be had again"))
	}
	if line.Irreversible {
		fmt.Fprintf(b, "      %s\n", paint(diff.Delete, "cannot be undone: "+irreversibleNote))
	}
}

// writeConfirmations writes, for each action that needs the user's consent in the annotation quorate.dev/confirm, that it is
// confirmed, or else the annotation to paste.
func writeConfirmations(b *strings.Builder, requests []confirm.Request) {
	for _, request := range requests {
		if request.Confirmed {
			fmt.Fprintf(b, "Confirmed by %s: %s.\n", request.ID, request.Effect)
		} else {
			fmt.Fprintf(b, "To %s, commit this under metadata.annotations of the Cluster:\n    %s\n", request.Effect, request.Line())
		}
	}
}

// listOpenRequests returns one sentence for each unconfirmed request, which says how to confirm it.
func (p Plan) listOpenRequests() []string {
	var sentences []string
	for _, request := range p.Confirmations {
		if !request.Confirmed {
			sentences = append(sentences, "To "+request.Effect+", annotate the Cluster with "+request.Line())
		}
	}
	return sentences
}

// hasRequestFor reports whether the plan asks the user to confirm the action.
func (p Plan) hasRequestFor(action confirm.Action) bool {
	return slices.ContainsFunc(p.Confirmations, func(request confirm.Request) bool { return request.Action == action })
}

const (
	driftHeading = "Drift (changed outside Git, and not corrected)"
	// driftWithoutID is shown if drift cannot be confirmed yet, because Quorate has lost its record of which manifests it
	// applied.
	driftWithoutID = "There is no record to tie a confirmation to yet. The next reconcile, or quorate apply, prints the ID."
)

// listDrift returns one sentence for each drifted field, and for each missing or extra resource.
func (p Plan) listDrift() []string {
	var sentences []string
	for _, change := range p.Drift {
		switch change.Effect {
		case diff.Create:
			sentences = append(sentences, change.Ref.String()+" is missing")
		case diff.Delete:
			sentences = append(sentences, change.Ref.String()+" is not in the manifests")
		default:
			for _, field := range change.Fields {
				sentences = append(sentences, change.Ref.String()+" "+describeDriftedField(field))
			}
		}
	}
	return sentences
}

func describeDriftedField(field diff.FieldChange) string {
	if isCountOfMore(field) {
		return "differs in further settings"
	}
	if field.IsOpaque() {
		return printable.Line(field.Path) + " differs from the manifests"
	}

	have, want := truncateValues(field.Have, field.Want, maxTextValueLength)
	if field.Path == diff.SurplusField {
		return "has more instances than the manifests allow; a correction would remove " + have
	}
	return fmt.Sprintf("%s: is %s, and the manifests say %s", printable.Line(field.Path), have, want)
}

func writeDrift(b *strings.Builder, p Plan) {
	if len(p.Drift) == 0 {
		return
	}

	b.WriteString("  " + driftHeading + ":\n")
	for _, sentence := range p.listDrift() {
		b.WriteString("      " + sentence + "\n")
	}
	if !p.hasRequestFor(confirm.CorrectDrift) {
		b.WriteString("      " + driftWithoutID + "\n")
	}
}
