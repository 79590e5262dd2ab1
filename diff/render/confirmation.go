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
	for _, r := range requests {
		if r.Confirmed {
			fmt.Fprintf(b, "Confirmed by %s: %s.\n", r.ID, r.Effect)
		} else {
			fmt.Fprintf(b, "To %s, commit this under metadata.annotations of the Cluster:\n    %s\n", r.Effect, r.Line())
		}
	}
}

// listOpenRequests returns one sentence for each unconfirmed request, which says how to confirm it.
func (p Plan) listOpenRequests() (sentences []string) {
	for _, r := range p.Confirmations {
		if !r.Confirmed {
			sentences = append(sentences, "To "+r.Effect+", annotate the Cluster with "+r.Line())
		}
	}
	return sentences
}

const (
	driftHeading = "Drift (changed outside Git, and not corrected)"
	// driftWithoutID is shown if drift cannot be confirmed yet, because Quorate has lost its record of which manifests it
	// applied.
	driftWithoutID = "There is no record to tie a confirmation to yet. The next reconcile, or quorate apply, prints the ID."
)

// lacksDriftID reports whether there is drift, but no ID that the user could put in quorate.dev/confirm to have it corrected.
func (p Plan) lacksDriftID() bool {
	return len(p.Drift) > 0 &&
		!slices.ContainsFunc(p.Confirmations, func(r confirm.Request) bool { return r.Action == confirm.CorrectDrift })
}

// listDrift returns one sentence for each drifted field, and for each missing or extra resource.
func (p Plan) listDrift() (sentences []string) {
	for _, c := range p.Drift {
		switch c.Effect {
		case diff.Create:
			sentences = append(sentences, c.Ref.String()+" is missing")
		case diff.Delete:
			sentences = append(sentences, c.Ref.String()+" is not in the manifests")
		default:
			for _, f := range c.Fields {
				have, want := truncateValues(f.Have, f.Want)
				sentences = append(sentences,
					fmt.Sprintf("%s %s: is %s, and the manifests say %s", c.Ref, printable.Line(f.Path), have, want))
			}
		}
	}
	return sentences
}

func writeDrift(b *strings.Builder, p Plan) {
	if len(p.Drift) > 0 {
		b.WriteString("  " + driftHeading + ":\n")
	}
	for _, sentence := range p.listDrift() {
		b.WriteString("      " + sentence + "\n")
	}
	if p.lacksDriftID() {
		b.WriteString("      " + driftWithoutID + "\n")
	}
}
