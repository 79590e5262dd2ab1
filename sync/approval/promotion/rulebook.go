package promotion

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// Rulebook is quorate.yaml as one commit has it.
type Rulebook struct {
	Rules    rules.Rules
	Problems []desired.Problem
	// Text of the file; empty without one.
	Text string
	// Owners is the text of CODEOWNERS, whom the rules may ask.
	Owners string
}

// Read reads the rules of a commit. A commit without them has none, and whatever is wrong with the
// file itself is a problem; an error says that it could not be read.
func (p *Promotion) Read(commit string) (Rulebook, error) {
	owners, err := readOwners(p.cfg.History, commit)
	if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) { // which names no owners
		return Rulebook{}, err
	}
	data, err := p.cfg.History.File(commit, rules.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Rulebook{Owners: string(owners)}, nil
	case errors.Is(err, gitrepo.ErrTooLarge):
		return Rulebook{Problems: []desired.Problem{{File: rules.File, Severity: desired.Error, Message: err.Error()}}}, nil
	case err != nil:
		return Rulebook{}, err
	}
	b := Rulebook{Text: string(data), Owners: string(owners)}
	b.Rules, b.Problems = rules.Read(data)
	return b, nil
}

// Broken is why the rules cannot be used; the zero condition if they can.
func (b Rulebook) Broken() condition.Condition {
	if len(b.Problems) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.RulesBroken, "why", desired.Brief(b.Problems))
}

// Summary is a sentence about rules that are not broken.
func (b Rulebook) Summary() string {
	if b.Text == "" {
		return "there are no rules any more: every change proceeds at once, when those before have allowed it"
	}
	var names []string
	for _, e := range b.Rules.Environments {
		names = append(names, e.Name)
	}
	return "the rules are valid; environments: " + cmp.Or(strings.Join(names, ", "), "none")
}
