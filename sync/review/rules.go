package review

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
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
		if _, err := l.cfg.Host.TeamMembers(ctx, team, nil); err != nil {
			problems = append(problems, desired.Problem{
				File:     rules.File,
				Severity: desired.Error,
				Message:  fmt.Sprintf("the team %s cannot be read; check its name, and let the service's token read teams: %v", team, err),
			})
		}
	}
	return problems
}
