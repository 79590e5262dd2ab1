package review

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// baseRulebook is what the base branch of a pull request says about approvals.
type baseRulebook struct {
	// baseRules is the zero value if quorate.yaml is missing, or if baseRulesInvalid is true.
	baseRules        rules.Rules
	baseRulesInvalid bool
	// baseRulesText is what baseRules were read from.
	baseRulesText string
}

// readRulebook reads quorate.yaml at the base of a pull request.
func (l *loader) readRulebook(base string) (baseRulebook, error) {
	text, err := l.cfg.Repository.File(base, rules.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return baseRulebook{}, nil
	case errors.Is(err, gitrepo.ErrTooLarge):
		return baseRulebook{baseRulesInvalid: true}, nil
	case err != nil:
		return baseRulebook{}, fmt.Errorf("read %s: %w", rules.File, err)
	}

	parsed, problems := rules.Read(text)
	if len(problems) > 0 {
		return baseRulebook{baseRulesInvalid: true}, nil
	}
	return baseRulebook{baseRules: parsed, baseRulesText: string(text)}, nil
}

// A rulesFile is quorate.yaml at one commit. An empty file differs from none, because it is invalid.
type rulesFile struct {
	exists bool
	text   string
}

func (l *loader) readRulesFile(commit string) (rulesFile, error) {
	data, err := l.cfg.Repository.File(commit, rules.File)
	if errors.Is(err, fs.ErrNotExist) {
		return rulesFile{}, nil
	}
	if err != nil {
		return rulesFile{}, fmt.Errorf("read %s: %w", rules.File, err)
	}
	return rulesFile{exists: true, text: string(data)}, nil
}

// stateStore returns the default state store from quorate.yaml at a commit.
func (l *loader) stateStore(commit string) string { return l.readRules(commit).StateStore }

// readRules returns the rules at a commit, or none if quorate.yaml is missing, unreadable or invalid. See [rules.Read].
func (l *loader) readRules(commit string) rules.Rules {
	data, err := l.cfg.Repository.File(commit, rules.File)
	if errors.Is(err, fs.ErrNotExist) {
		return rules.Rules{}
	}
	if err != nil {
		l.cfg.Log.Warn("cannot read the rules", "commit", commit, "error", err)
		return rules.Rules{}
	}

	parsed, _ := rules.Read(data) // Config.Rules reports the problems
	return parsed
}

// diffRules describes how the rules after the merge differ from those of the base branch, for each cluster. manifests maps each
// cluster name to the path of its manifest.
func (book baseRulebook) diffRules(after rules.Rules, manifests map[string]string) []rules.Change {
	if book.baseRulesInvalid {
		return []rules.Change{{Differences: []string{"the current rules are invalid and block all changes; the new rules end that"}}}
	}
	return rules.Changes(book.baseRules, after, manifests)
}

// checkNewTeams returns a problem for each team that new rules add and that cannot be read. Once it is merged, such a team blocks
// its own correction, which needs every approval that the rules name.
func (l *loader) checkNewTeams(ctx context.Context, before, after rules.Rules) []desired.Problem {
	everyRule := rules.Proposal{ChangesRules: true}
	known := rules.Teams(before.RequiredApprovals(everyRule))
	teams := rules.Teams(after.RequiredApprovals(everyRule))
	added := slices.DeleteFunc(teams, func(team string) bool { return slices.Contains(known, team) })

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
func CheckTeams(ctx context.Context, h host.Host, book rules.Rules) (problems []string) {
	if !host.HasPullRequests(h) {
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
	users := slices.DeleteFunc(slices.Clone(rule.From), func(name string) bool { return slices.Contains(teams, name) })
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
