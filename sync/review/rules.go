package review

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// baseRulebook is what the base branch of a pull request says about approvals.
type baseRulebook struct {
	// baseRules is the zero value if quorate.yaml is missing, or if baseRulesInvalid is true.
	baseRules        rules.Rules
	baseRulesInvalid bool
	// baseOwners is the content of CODEOWNERS.
	baseOwners []byte
}

// readRulebook reads quorate.yaml and CODEOWNERS at the base of a pull request.
func (l *loader) readRulebook(base string) (baseRulebook, error) {
	var book baseRulebook
	text, err := l.cfg.Repository.File(base, rules.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case errors.Is(err, gitrepo.ErrTooLarge):
		book.baseRulesInvalid = true
	case err != nil:
		return book, fmt.Errorf("read %s: %w", rules.File, err)
	default:
		parsed, problems := rules.Read(text)
		book.baseRules = parsed
		book.baseRulesInvalid = len(problems) > 0
	}
	book.baseOwners, err = l.readFirstFile(base, host.OwnersFiles()...)
	return book, err
}

// hasChanged reports whether the first of the files that exists differs between two commits.
func (l *loader) hasChanged(before, after string, files ...string) (bool, error) {
	old, err := l.readFirstFile(before, files...)
	if err != nil {
		return false, err
	}
	updated, err := l.readFirstFile(after, files...)
	if err != nil {
		return false, err
	}
	return !bytes.Equal(old, updated), nil
}

// readFirstFile returns the first of the files that exists at a commit, or nil if none does.
func (l *loader) readFirstFile(commit string, files ...string) ([]byte, error) {
	for _, file := range files {
		data, err := l.cfg.Repository.File(commit, file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		return data, nil
	}
	return nil, nil
}

// stateStore returns the default state store from quorate.yaml at a commit.
func (l *loader) stateStore(commit string) string { return l.readRules(commit).StateStore }

// readRules returns the rules at a commit, or the zero value if quorate.yaml is missing or invalid.
func (l *loader) readRules(commit string) rules.Rules {
	data, _ := l.cfg.Repository.File(commit, rules.File)
	parsed, _ := rules.Read(data)
	return parsed
}

// diffRules describes how the rules after the merge differ from those of the base branch, for each cluster. manifests maps each
// cluster name to the path of its manifest.
func (book baseRulebook) diffRules(after rules.Rules, manifests map[string]string) []rules.Change {
	if book.baseRulesInvalid {
		return []rules.Change{{Differences: []string{"the rules before this cannot be read, and hold everything back; with these it goes on"}}}
	}
	return rules.Changes(book.baseRules, after, manifests)
}
