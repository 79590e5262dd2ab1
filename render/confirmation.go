package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
)

// textRequests prints the line to paste for each request that is not confirmed.
func textRequests(b *strings.Builder, requests []confirm.Request) {
	for _, r := range requests {
		if r.Confirmed {
			fmt.Fprintf(b, "Confirmed by %s: %s.\n", r.ID, r.Effect)
		} else {
			fmt.Fprintf(b, "To %s, commit this under metadata.annotations of the Cluster:\n    %s\n", r.Effect, r.Line())
		}
	}
}

// listOpenRequests has a sentence for each request that is not confirmed.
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
	// driftWithoutID is for a cluster whose record was lost.
	driftWithoutID = "There is no record to tie a confirmation to yet. The next reconcile, or quorate apply, prints the ID."
)

func (p Plan) lacksDriftID() bool {
	return len(p.Drift) > 0 && !slices.ContainsFunc(p.Confirmations, func(r confirm.Request) bool { return r.Action == confirm.CorrectDrift })
}

// listDrift has a sentence for each field that has drifted.
func (p Plan) listDrift() (sentences []string) {
	for _, c := range p.Drift {
		switch c.Effect {
		case diff.Create:
			sentences = append(sentences, c.Ref.String()+" is missing")
		case diff.Delete:
			sentences = append(sentences, c.Ref.String()+" is not in the manifests")
		default:
			for _, f := range c.Fields {
				have, want := shown(f.Have, f.Want)
				sentences = append(sentences, fmt.Sprintf("%s %s: is %s, and the manifests say %s", c.Ref, printable.Line(f.Path), have, want))
			}
		}
	}
	return sentences
}

func textDrift(b *strings.Builder, p Plan) {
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
