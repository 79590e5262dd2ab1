package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// checkNewTeams returns a problem for each team that new rules add and that cannot be read. Once it is merged, such a team blocks
// its own correction, which needs every approval that the rules name.
func (l *loader) checkNewTeams(ctx context.Context, before, after rules.Rules) []desired.Problem {
	everyRule := rules.Proposal{ChangesRules: true}
	known := rules.Teams(before.RequiredApprovals(everyRule))
	teams := rules.Teams(after.RequiredApprovals(everyRule))
	added := lists.Subtract(teams, known)

	var problems []desired.Problem
	for _, team := range added[:min(len(added), maxListed)] {
		if _, err := l.cfg.Host.TeamMembers(ctx, team); err != nil {
			problems = append(problems, desired.Problem{
				File:     rules.File,
				Severity: desired.Error,
				Message:  fmt.Sprintf("the team %s cannot be read; check its name, and let the service's token read teams: %v", team, err),
			})
		}
	}
	return problems
}

// CheckTeams returns a sentence for each team of the rules that cannot be read, and for each rule with too few reviewers.
func CheckTeams(ctx context.Context, gitHost host.StatusHost, book rules.Rules) (problems []string) {
	h := host.API(gitHost)
	if h == nil {
		return nil
	}

	for _, rule := range book.RequiredApprovals(rules.Proposal{ChangesRules: true}) {
		if len(rule.From) == 0 {
			continue
		}

		reviewers, err := listReviewers(ctx, h, rule)
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}

		// A member of a team may be the author, whose approval does not count.
		namesTeam := len(rules.Teams(rules.Needs{rule})) > 0
		if len(reviewers) < rule.Count || (len(reviewers) == rule.Count && namesTeam) {
			problems = append(problems, fmt.Sprintf("a rule needs %s from %s, of whom %s write access, and the author does not count",
				printable.Count(rule.Count, "approval"), strings.Join(rule.From, ", "), printable.Count(len(reviewers), "user has", "users have")))
		}
	}

	slices.Sort(problems)
	return slices.Compact(problems)
}

// listReviewers returns those whom a rule names and who have write access, but no more than one beyond its count.
func listReviewers(ctx context.Context, h host.Host, rule rules.Requirement) (reviewers []string, _ error) {
	teams := rules.Teams(rules.Needs{rule})
	users := lists.Subtract(rule.From, teams)
	for _, team := range teams {
		members, err := h.TeamMembers(ctx, team)
		if err != nil {
			return nil, err
		}
		users = append(users, members...)
	}

	for _, user := range slices.Compact(slices.Sorted(slices.Values(users))) {
		role, err := h.Role(ctx, user)
		if err != nil {
			return nil, err
		}
		if role >= host.Write {
			reviewers = append(reviewers, user)
		}
		if len(reviewers) > rule.Count {
			break
		}
	}
	return reviewers, nil
}
