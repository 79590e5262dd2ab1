package rules

import (
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
)

func (r *reader) parseApproval(at string, doc approvalDocument) Approval {
	approval := Approval{Count: doc.Count}
	for i, name := range doc.From {
		approval.From = append(approval.From, r.parseReviewer(itemPath(at+".from", i), name))
	}

	if doc.Count < 1 {
		r.Errorf(at+".count", "the rule must require at least one approval; write a count of 1 or more")
	}

	if len(doc.Risks) == 0 {
		r.Errorf(at+".risks", "the rule has no risks; write a list such as [quorum-affecting, destructive]")
	}
	for i, name := range doc.Risks {
		risk, err := diff.ParseRisk(name)
		if err != nil {
			r.Errorf(itemPath(at+".risks", i), "%v", err)
			continue
		}
		approval.Risks = append(approval.Risks, risk)
	}
	return approval
}

// reviewerPattern matches the names of users and the paths of teams on all Git hosts.
var reviewerPattern = regexp.MustCompile(`^\w[\w.-]*(/\w[\w.-]*)*$`)

// parseReviewer returns the name of a user or a team without its leading @.
func (r *reader) parseReviewer(at, value string) string {
	name := strings.TrimPrefix(value, "@")

	switch {
	case strings.EqualFold(name, "codeowners"):
		r.Errorf(at, "Quorate does not read CODEOWNERS; name users or teams (@org/team) here, "+
			"and have your Git host require the code owners")
	case !reviewerPattern.MatchString(name):
		r.Errorf(at, "%q is not a user or a team; write a login such as ann, or a team such as @acme/sre", value)
	}
	return name
}

// applyToSecurityRisk makes the approval rules for destructive changes also apply to security changes, unless some rule names the
// security risk itself. Otherwise rules that protect a cluster from deletion would let an author grant access to it unreviewed.
func applyToSecurityRisk(approvals []Approval) {
	if slices.ContainsFunc(approvals, func(a Approval) bool { return a.appliesTo(diff.RiskSecurity) }) {
		return
	}

	for i, a := range approvals {
		if a.appliesTo(diff.RiskDestructive) {
			approvals[i].Risks = append(a.Risks, diff.RiskSecurity)
		}
	}
}
