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

// DescribeApprovals describes, in sentences, the approvals that a change to the manifest at path needs. risks are its risks,
// highest first.
func (r Rules) DescribeApprovals(path string, risks []diff.Risk) (sentences []string) {
	for _, a := range r.EnvironmentFor(path).Approvals {
		i := slices.IndexFunc(risks, a.appliesTo)
		if i < 0 {
			continue
		}

		from := ""
		if len(a.From) > 1 {
			from = " from among " + strings.Join(a.From, ", ")
		} else if len(a.From) == 1 {
			from = " from " + a.From[0]
		}
		sentences = append(sentences, fmt.Sprintf("%s%s for %s.", printable.Count(a.Count, "approval"), from, describeRisk(risks[i])))
	}

	if len(sentences) == 0 {
		return []string{"No approval."}
	}
	return sentences
}

// DescribeWaits describes, in sentences, what a merged change to the manifest at path waits for: earlier environments, a time
// window, and the end of any freeze that is active now.
func (r Rules) DescribeWaits(path string, now time.Time) []string {
	env := r.EnvironmentFor(path)
	var sentences []string

	earlier := strings.Join(env.After, " and ")
	if earlier != "" && env.Soak > 0 {
		sentences = append(sentences, fmt.Sprintf("Starts after %s has been healthy with it for %s.", earlier, printable.Duration(env.Soak)))
	} else if earlier != "" {
		sentences = append(sentences, "Starts after "+earlier+" has the change.")
	}

	if len(env.Windows) > 0 {
		windows := joinFunc(env.Windows, Window.String, "; ")
		sentences = append(sentences, fmt.Sprintf("Starts in a window: %s %s.", windows, env.Windows[0].Zone))
	}

	for _, freeze := range env.Freezes {
		if freeze.isActive(now) {
			sentences = append(sentences, "Changes are frozen from "+freeze.String()+".")
		}
	}
	return sentences
}

// FindUnmatchedEnvironments warns of likely typos in path patterns. It reports each environment that has no cluster, provided that
// some cluster has no environment. manifests maps each cluster name to the path of its manifest.
func (r Rules) FindUnmatchedEnvironments(manifests map[string]string) []desired.Problem {
	members := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(manifests)) {
		environment := r.EnvironmentFor(manifests[name]).Name
		members[environment] = append(members[environment], name)
	}

	unruled := members[""]
	if len(unruled) == 0 {
		return nil
	}

	var warnings []desired.Problem
	for _, env := range r.Environments {
		if len(members[env.Name]) == 0 {
			warnings = append(warnings, desired.Problem{
				File:     File,
				Severity: desired.Warning,
				Message: fmt.Sprintf("environment %s matches no manifest, and no rules apply to %s; check its paths",
					env.Name, printable.JoinFirst(unruled, 3, ", ")),
			})
		}
	}
	return warnings
}
