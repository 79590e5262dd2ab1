package review

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// baseRulebook is what the base branch of a pull request says about approvals.
type baseRulebook struct {
	// baseRules is the zero value if quorate.yaml is missing, or if baseRulesInvalid is true.
	baseRules        rules.Rules
	baseRulesInvalid bool
	// baseRulesText is what baseRules were read from.
	baseRulesText string
	// baseline is the one that the pull request is compared with.
	baseline authorization.Baseline
}

// readRulebook reads quorate.yaml at the base of a pull request, unless other rules were the last to be authorized.
func (l *loader) readRulebook(base string, baseline authorization.Baseline) (baseRulebook, error) {
	file, err := l.readRulesFile(base)
	if authorized, isBehind := baseline[authorization.RulesKey]; isBehind {
		file, err = rulesFile{exists: true, text: authorized.Rules}, nil
	}
	isTooLarge := errors.Is(err, gitrepo.ErrTooLarge)
	if err != nil && !isTooLarge {
		return baseRulebook{}, err
	}

	parsed, problems := file.parse()
	if isTooLarge || len(problems) > 0 {
		return baseRulebook{baseRulesInvalid: true, baseline: baseline}, nil
	}
	return baseRulebook{baseRules: parsed, baseRulesText: file.text, baseline: baseline}, nil
}

// A rulesFile is quorate.yaml at one commit. An empty file differs from none, because it is invalid.
type rulesFile struct {
	exists bool
	text   string
}

// parse returns the rules and the problems of the file. A missing file has neither.
func (f rulesFile) parse() (rules.Rules, []desired.Problem) {
	if !f.exists {
		return rules.Rules{}, nil
	}
	return rules.Read([]byte(f.text))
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

	parsed, _ := rules.Read(data) // a pull request that changes the file is told its problems
	return parsed
}

// withRulesAt completes the units of a commit with its quorate.yaml.
func (l *loader) withRulesAt(commit string, units map[string]manifests.Unit) (commitFiles, error) {
	file, err := l.readRulesFile(commit)
	if err != nil {
		return commitFiles{}, err
	}
	return commitFiles{units: units, rules: file}, nil
}

// compareRules adds to the impact how the rules of the merge result differ from the last authorized ones.
func (l *loader) compareRules(ctx context.Context, impact *pullImpact, book baseRulebook, proposed commitFiles, mayPlan bool) {
	if base, isBehind := book.baseline[authorization.RulesKey]; !impact.rulesChanged && !(isBehind && base.IsHeld) {
		return
	}

	edits := digestRules(rulesFile{exists: book.baseRulesText != "", text: book.baseRulesText}, proposed.rules)
	impact.rulesChanged = edits != "" || book.baseRulesInvalid
	if !impact.rulesChanged {
		return // it reverts what was not authorized
	}
	impact.edits[authorization.RulesKey] = edits

	mergedRules, problems := proposed.rules.parse()
	impact.problems = append(impact.problems, problems...)
	if len(impact.errorProblems()) > 0 {
		return
	}

	impact.mergedRules = mergedRules
	impact.ruleChanges = book.diffRules(mergedRules, manifestPaths(proposed.units))

	// A stranger must not learn which teams exist.
	if mayPlan {
		problems := l.checkNewTeams(ctx, book.baseRules, mergedRules)
		impact.problems = append(impact.problems, problems...)
		impact.retry = impact.retry || len(problems) > 0
	}
}

// diffRules describes how the rules after the merge differ from those of the base branch, for each cluster. manifests maps each
// cluster name to the path of its manifest.
func (book baseRulebook) diffRules(after rules.Rules, manifests map[string]string) []rules.Change {
	if book.baseRulesInvalid {
		return []rules.Change{{Differences: []string{"the current rules are invalid and block all changes; the new rules end that"}}}
	}
	return rules.Changes(book.baseRules, after, manifests)
}
