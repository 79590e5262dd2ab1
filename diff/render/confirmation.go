package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
)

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

// lacksDriftID reports whether there is drift, but no ID that the user could put in quorate.dev/confirm to have it corrected.
func (p Plan) lacksDriftID() bool {
	return len(p.Drift) > 0 && !p.hasRequestFor(confirm.CorrectDrift)
}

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

	have, want := truncateValues(field.Have, field.Want)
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
	if p.lacksDriftID() {
		b.WriteString("      " + driftWithoutID + "\n")
	}
}
