package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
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

// Unmatched warns of a likely typo in paths: an environment without clusters, while other clusters have no environment. The map
// has the path of each cluster's manifest by its name.
func (r Rules) Unmatched(manifests map[string]string) (warnings []desired.Problem) {
	members := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(manifests)) {
		environment := r.Of(manifests[name]).Name
		members[environment] = append(members[environment], name)
	}
	for _, e := range r.Environments {
		if len(members[e.Name]) == 0 && len(members[""]) > 0 {
			warnings = append(warnings, desired.Problem{File: File, Severity: desired.Warning, Message: fmt.Sprintf(
				"environment %s matches no manifest, and no rules apply to %s; check its paths", e.Name, printable.Some(members[""], 3, ", "))})
		}
	}
	return warnings
}
