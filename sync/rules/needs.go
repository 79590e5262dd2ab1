package rules

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
)

// Needs are the approvals that a pull request must get, the strictest first. Its comment and its status both print this value.
type Needs []Requirement

func sortNeeds(needs Needs) Needs {
	// A requirement without names accepts the most reviewers.
	choice := func(r Requirement) int { return cmp.Or(len(r.From), math.MaxInt) }

	slices.SortStableFunc(needs, func(a, b Requirement) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(choice(a), choice(b)))
	})
	return needs
}

// String returns a sentence such as "2 approvals from acme/sre for a security change in prod."
func (n Needs) String() string {
	if len(n) == 0 {
		return "No approval."
	}
	return joinFunc(n.withoutImplied(), Requirement.describe, ", and ") + "."
}

// Unmet returns the requirements that the approvers do not meet. The approvers must be distinct.
func (n Needs) Unmet(approvers []Approver) Needs {
	return slices.DeleteFunc(slices.Clone(n), func(r Requirement) bool { return !r.Check(approvers).IsSet() })
}

// ListCounted returns the names of the approvers who count for any requirement. It is never nil.
func (n Needs) ListCounted(approvers []Approver) []string {
	names := []string{}
	for _, approver := range approvers {
		if slices.ContainsFunc(n, func(r Requirement) bool { return r.counts(approver) }) {
			names = append(names, approver.Name)
		}
	}
	return names
}

// Check returns which approvals are missing, or the zero condition if none are.
func (n Needs) Check(approvers []Approver) condition.Condition {
	unmet := n.Unmet(approvers).withoutImplied()
	if len(unmet) == 0 {
		return condition.Condition{}
	}

	missing := unmet[0].Check(approvers)
	for _, other := range unmet[1:] {
		missing = missing.Suffix("; also " + other.describeReviewers())
	}
	return missing
}

// withoutImplied leaves out each requirement that the reviewers for an earlier one meet too.
func (n Needs) withoutImplied() Needs {
	var kept Needs
	for _, requirement := range n {
		if !slices.ContainsFunc(kept, func(stricter Requirement) bool { return stricter.implies(requirement) }) {
			kept = append(kept, requirement)
		}
	}
	return kept
}

// implies reports whether any reviewers who meet the requirement also meet the other one.
func (r Requirement) implies(other Requirement) bool {
	if r.Count < other.Count {
		return false
	}
	if len(other.From) == 0 {
		return true
	}

	acceptsMore := len(r.From) == 0 || slices.ContainsFunc(r.From, func(name string) bool { return !slices.Contains(other.From, name) })
	return !acceptsMore
}

func (r Requirement) describe() string { return r.describeReviewers() + " for " + r.Description }

// describeReviewers returns a phrase such as "2 approvals from ada, acme/sre".
func (r Requirement) describeReviewers() string {
	count := formatCount(r.Count, "approval")
	if len(r.From) == 0 {
		return count
	}
	return count + " from " + strings.Join(r.From, ", ")
}
