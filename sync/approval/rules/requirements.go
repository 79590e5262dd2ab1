package rules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// Requirements says in sentences what a change with these risks needs before it starts on the manifest at path: approvals,
// earlier environments, a window, and the end of a freeze that is in force now.
func (r Rules) Requirements(path string, risks []diff.Risk, now time.Time) (sentences []string) {
	e := r.Of(path)
	for _, a := range e.Approvals {
		if !slices.ContainsFunc(risks, a.appliesTo) {
			continue
		}
		from := ""
		if len(a.From) > 1 {
			from = " from among " + strings.Join(a.From, ", ")
		} else if len(a.From) == 1 {
			from = " from " + a.From[0]
		}
		from = strings.ReplaceAll(from, CodeOwners, "the code owners")
		sentences = append(sentences, printable.Count(a.Count, "approval")+from+".")
	}
	if len(sentences) == 0 {
		sentences = append(sentences, "No approval.")
	}
	if after := strings.Join(e.After, " and "); after != "" && e.Soak > 0 {
		sentences = append(sentences, fmt.Sprintf("Starts after %s has been healthy with it for %s.", after, printable.Duration(e.Soak)))
	} else if after != "" {
		sentences = append(sentences, "Starts after "+after+" has the change.")
	}
	if len(e.Windows) > 0 {
		sentences = append(sentences, fmt.Sprintf("Starts in a window: %s %s.", listed(e.Windows, Window.String, "; "), e.Windows[0].Zone))
	}
	for _, f := range e.Freezes {
		if !now.Before(f.From) && now.Before(f.To) {
			sentences = append(sentences, "Changes are frozen from "+f.String()+".")
		}
	}
	return sentences
}
