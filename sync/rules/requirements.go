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

// DescribeApprovals says in one sentence which approvals a change to the manifest at path needs. risks are its risks, highest
// first. It leaves out each rule that the approvals for another rule meet too.
func (r Rules) DescribeApprovals(path string, risks []diff.Risk) string {
	var needed []Approval
	for _, approval := range r.EnvironmentFor(path).Approvals {
		isImplied := slices.ContainsFunc(needed, func(other Approval) bool { return other.implies(approval) })
		if isImplied || !slices.ContainsFunc(risks, approval.appliesTo) {
			continue
		}

		needed = slices.DeleteFunc(needed, approval.implies)
		needed = append(needed, approval)
	}
	if len(needed) == 0 {
		return "No approval."
	}

	var clauses []string
	for _, approval := range needed {
		highest := risks[slices.IndexFunc(risks, approval.appliesTo)]
		clauses = append(clauses, approval.describeReviewers()+" for "+describeRisk(highest))
	}
	return strings.Join(clauses, ", and ") + "."
}

// implies reports whether any reviewers who meet the rule also meet the other one.
func (a Approval) implies(other Approval) bool {
	if a.Count < other.Count {
		return false
	}
	if len(other.From) == 0 {
		return true
	}

	acceptsMore := len(a.From) == 0 || slices.ContainsFunc(a.From, func(name string) bool { return !slices.Contains(other.From, name) })
	return !acceptsMore
}

// describeReviewers returns a phrase such as "2 approvals from among ada, bob".
func (a Approval) describeReviewers() string {
	count := printable.Count(a.Count, "approval")
	switch len(a.From) {
	case 0:
		return count
	case 1:
		return count + " from " + a.From[0]
	}
	return count + " from among " + strings.Join(a.From, ", ")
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
