package promotion

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
)

// A Rulebook is the content of quorate.yaml at one commit.
type Rulebook struct {
	Rules    rules.Rules
	Problems []desired.Problem
	// Text is the content of quorate.yaml. It is empty if the file does not exist.
	Text string
}

// A History reads files from the repository. [gitrepo.Repo] implements it.
type History interface {
	File(commit, path string) ([]byte, error)
}

// ReadRulebook reads the rules at a commit. A commit without quorate.yaml has no rules. An invalid file is reported in Problems. An
// error means that Git could not be read.
func ReadRulebook(history History, commit string) (Rulebook, error) {
	data, err := history.File(commit, rules.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Rulebook{}, nil
	case errors.Is(err, gitrepo.ErrTooLarge):
		problem := desired.Problem{File: rules.File, Severity: desired.Error, Message: err.Error()}
		return Rulebook{Problems: []desired.Problem{problem}}, nil
	case err != nil:
		return Rulebook{}, fmt.Errorf("read %s: %w", rules.File, err)
	}

	rulebook := Rulebook{Text: string(data)}
	rulebook.Rules, rulebook.Problems = rules.Read(data)
	return rulebook, nil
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
		return "there are no rules any more: every change proceeds at once"
	}

	return "the rules are valid; environments: " + cmp.Or(strings.Join(b.listEnvironments(), ", "), "none")
}

func (b Rulebook) listEnvironments() (names []string) {
	for _, environment := range b.Rules.Environments {
		names = append(names, environment.Name)
	}
	return names
}

// HealthChecks returns the health checks of the cluster whose manifest is at path. It returns an error if the rules are invalid.
func (b Rulebook) HealthChecks(path string) (rules.HealthChecks, error) {
	if why := b.InvalidReason(); why.IsSet() {
		return rules.HealthChecks{}, errors.New(why.Cause())
	}
	return b.Rules.EnvironmentFor(path).Health, nil
}

// CheckWindow returns the zero condition if the windows and freezes allow maintenance of the cluster whose manifest is at path.
// Otherwise the condition's Until is when to check again.
func (b Rulebook) CheckWindow(path string, now time.Time) condition.Condition {
	if why := b.InvalidReason(); why.IsSet() {
		return why
	}
	verdict := b.Rules.DecideOnTime(path, now)
	return verdict.Reason.WithPeriod(time.Time{}, verdict.Until)
}
