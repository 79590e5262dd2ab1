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

// A Rulebook is the content of quorate.yaml and CODEOWNERS at one commit.
type Rulebook struct {
	Rules    rules.Rules
	Problems []desired.Problem
	// Text is the content of quorate.yaml. It is empty if the file does not exist.
	Text string
	// Owners is the content of CODEOWNERS, which approval rules can refer to.
	Owners string
}

// Read reads the rules at a commit. A commit without quorate.yaml has no rules. An invalid file is reported in Problems. An error
// means that Git could not be read.
func (p *Promotion) Read(commit string) (Rulebook, error) {
	owners, err := readOwners(p.cfg.History, commit)
	if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) { // an oversized CODEOWNERS is treated as empty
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

// InvalidReason returns the reason why the rules are invalid, or the zero condition if they are valid.
func (b Rulebook) InvalidReason() condition.Condition {
	if len(b.Problems) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.RulesBroken, "why", desired.SummarizeProblems(b.Problems))
}

// Summary describes valid rules in one sentence.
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
