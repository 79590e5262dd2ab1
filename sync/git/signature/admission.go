package signature

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// Histories is the part of a repository that commits are judged by; gitrepo.Repo is one.
type Histories interface {
	Since(older, newer string) (gitrepo.History, error)
	File(commit, path string) ([]byte, error)
	Holds(commit, older string) (bool, error)
}

// A Verifier decides up to which commit a branch is applied, by the signature policy of the commit that
// was applied last.
type Verifier struct {
	Histories Histories
	// Units lists the clusters of a commit, so that a change of a shared file counts as a change of each that uses it. It may be nil.
	Units  func(commit string) (gitrepo.Listing, error)
	Anchor *Anchor
	Now    func() time.Time
}

// Admission is what a Verifier says of a head.
type Admission struct {
	// Commit is the one that counts: the head, or the last applied one where the head is refused.
	Commit  string
	InForce bool // whether signatures were asked for
	Verdict Verdict
	// Commits is how many were judged.
	Commits int
}

// Admit judges the head of the branch and, unless it is refused, makes it the one to be applied. The
// very first head is trusted: there is no earlier policy to judge it by.
func (v Verifier) Admit(head string) (Admission, error) {
	next, problem, err := v.policy(head)
	if err != nil {
		return Admission{}, err
	}
	a := Admission{Commit: head, InForce: next.InForce()}
	if last := v.Anchor.Commit; last != "" && last != head {
		if a, err = v.judge(last, head, next); err != nil {
			return Admission{}, err
		}
	}
	// An unreadable policy must not become the one that everything later is judged by.
	if problem != "" && !a.Verdict.Refused {
		a.Verdict = Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.SignaturesUnchecked, "commit", short(head), "why", problem)}
	}
	if a.Verdict.Refused {
		a.Commit = v.Anchor.Commit
		return a, nil
	}
	return a, v.Anchor.Move(head, next.InForce())
}

func (v Verifier) judge(last, head string, next Policy) (Admission, error) {
	history, err := v.Histories.Since(last, head)
	if errors.Is(err, gitrepo.ErrTooLarge) {
		return Admission{InForce: true, Verdict: Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.SignaturesUnchecked, "commit", short(head), "why", err)}}, nil
	}
	if err != nil {
		return Admission{}, err
	}
	a := Admission{Commit: head, InForce: v.Anchor.InForce, Commits: len(history.Additions)}
	if !a.InForce {
		return a, nil
	}
	policy := Lost() // the last commit may not even be here any more
	if history.Descends {
		if policy, err = v.trusted(last); err != nil {
			return Admission{}, err
		}
		a.InForce = policy.InForce() // a commit that an operator named may have none
	}
	if history.Descends && policy.InForce() {
		if err := v.addDependents(history.Additions, last, head); errors.Is(err, gitrepo.ErrTooLarge) {
			a.Verdict = Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.SignaturesUnchecked, "commit", short(head), "why", err)}
			return a, nil
		} else if err != nil {
			return Admission{}, err
		}
	}
	a.Verdict = policy.Judge(last, head, history, next, v.Now())
	return a, nil
}

// addDependents adds to the paths of each commit a file of every cluster whose templates, values or ignore files it changes.
func (v Verifier) addDependents(additions []gitrepo.Addition, last, head string) error {
	if v.Units == nil {
		return nil
	}
	before, _ := v.Units(last) // no later commit could repair an error here
	after, err := v.Units(head)
	if err != nil && !errors.Is(err, gitrepo.ErrPathMissing) {
		return err
	}
	for i, a := range additions {
		for _, u := range slices.Concat(before.Units, after.Units) {
			if !slices.ContainsFunc(a.Paths, func(path string) bool { return gitrepo.DependsOn(u.Inputs, path) }) {
				continue
			}
			if u.Template != nil {
				additions[i].Paths = append(additions[i].Paths, u.Template.Config)
			}
			for _, f := range u.Files {
				additions[i].Paths = append(additions[i].Paths, f.Path)
			}
		}
	}
	return nil
}

// trusted is the policy of a commit that was applied, which was checked when it was.
func (v Verifier) trusted(commit string) (Policy, error) {
	policy, problem, err := v.policy(commit)
	if err == nil && problem != "" {
		err = fmt.Errorf("signature policy of the trusted commit %.10s: %s", commit, problem)
	}
	return policy, err
}

// policy reads the signature policy of a commit, or the sentence that says why it cannot be gone by.
func (v Verifier) policy(commit string) (Policy, string, error) {
	data, err := v.Histories.File(commit, File)
	if errors.Is(err, fs.ErrNotExist) {
		return Policy{}, "", nil
	}
	if errors.Is(err, gitrepo.ErrTooLarge) {
		return Policy{}, err.Error(), nil
	}
	if err != nil {
		return Policy{}, "", err
	}
	policy, problems := Read(data, func(path string) ([]byte, error) { return v.Histories.File(commit, path) })
	if len(problems) > 0 {
		return Policy{}, desired.Brief(problems).Whole, nil
	}
	return policy, "", nil
}

// Praise says why a head is trusted.
func (a Admission) Praise(before string) string {
	switch {
	case before == "":
		return "the first commit that is seen here is trusted; what comes after it must be signed"
	case a.Commits == 1:
		return "signed by a signer who may change what it changes"
	}
	return fmt.Sprintf("%d commits, each signed by a signer who may change what it changes", a.Commits)
}
