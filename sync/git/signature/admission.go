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

// HistoryReader is the repository access that a Verifier needs. [gitrepo.Repo] implements it.
type HistoryReader interface {
	Since(older, newer string) (gitrepo.History, error)
	File(commit, path string) ([]byte, error)
	IsDescendant(commit, older string) (bool, error)
}

// A Verifier decides whether the head of a branch may be applied, using the signature policy of the last applied commit.
type Verifier struct {
	History HistoryReader
	// Units returns the manifest files of a commit, grouped by cluster. With it, a change of a shared file, such as a
	// template, counts as a change of each cluster that uses it. It may be nil.
	Units  func(commit string) (gitrepo.Listing, error)
	Anchor *Anchor
	Now    func() time.Time
}

// An Admission says which commit to apply after the signatures of a new head were checked, and why.
type Admission struct {
	// Commit is the commit to apply: the head, or the last applied commit if the head is refused.
	Commit  string
	InForce bool // whether signatures were required
	Verdict Verdict
	// Commits is the number of new commits since the last applied one.
	Commits int
}

// Admit verifies the head of the branch and, unless it is refused, saves it in the Anchor as the last applied commit. The very
// first head is trusted, because there is no earlier policy to check it against.
func (v Verifier) Admit(head string) (Admission, error) {
	next, problem, err := v.readPolicy(head)
	if err != nil {
		return Admission{}, err
	}
	a := Admission{Commit: head, InForce: next.InForce()}
	if last := v.Anchor.Commit; last != "" && last != head {
		if a, err = v.checkHistory(last, head, next); err != nil {
			return Admission{}, err
		}
	}
	// An invalid policy must not become the one that later commits are checked against.
	if problem != "" && !a.Verdict.Refused {
		a.Verdict = Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.SignaturesUnchecked, "commit", shortHash(head), "why", problem)}
	}
	if a.Verdict.Refused {
		a.Commit = v.Anchor.Commit
		return a, nil
	}
	return a, v.Anchor.Move(head, next.InForce())
}

// checkHistory checks the commits after last, up to head, against the policy of last. next is the policy at head.
func (v Verifier) checkHistory(last, head string, next Policy) (Admission, error) {
	history, err := v.History.Since(last, head)
	if errors.Is(err, gitrepo.ErrTooLarge) {
		return Admission{InForce: true, Verdict: Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.SignaturesUnchecked, "commit", shortHash(head), "why", err)}}, nil
	}
	if err != nil {
		return Admission{}, err
	}
	a := Admission{Commit: head, InForce: v.Anchor.InForce, Commits: len(history.Additions)}
	if !a.InForce {
		return a, nil
	}
	policy := LostPolicy() // after a force-push, the last applied commit may be gone
	if history.IsDescendant {
		if policy, err = v.readTrustedPolicy(last); err != nil {
			return Admission{}, err
		}
		a.InForce = policy.InForce() // a commit that an operator pinned as trusted may have no policy
	}
	if history.IsDescendant && policy.InForce() {
		if err := v.addDependents(history.Additions, last, head); errors.Is(err, gitrepo.ErrTooLarge) {
			a.Verdict = Verdict{Refused: true, Commit: head, Reason: condition.Of(condition.SignaturesUnchecked, "commit", shortHash(head), "why", err)}
			return a, nil
		} else if err != nil {
			return Admission{}, err
		}
	}
	a.Verdict = policy.VerifyHistory(last, head, history, next, v.Now())
	return a, nil
}

// addDependents extends the paths of each commit. If a commit changes a cluster's templates, values or ignore files, the
// cluster's own files count as changed too.
func (v Verifier) addDependents(additions []gitrepo.AddedCommit, last, head string) error {
	if v.Units == nil {
		return nil
	}
	before, _ := v.Units(last) // ignored: no later commit could fix an error in the last applied one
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

// readTrustedPolicy returns the policy of an applied commit. It was validated then, so a problem with it is an error now.
func (v Verifier) readTrustedPolicy(commit string) (Policy, error) {
	policy, problem, err := v.readPolicy(commit)
	if err == nil && problem != "" {
		err = fmt.Errorf("signature policy of the trusted commit %.10s: %s", commit, problem)
	}
	return policy, err
}

// readPolicy returns the signature policy of a commit. If the policy is invalid, it returns a description of the problem.
func (v Verifier) readPolicy(commit string) (Policy, string, error) {
	data, err := v.History.File(commit, File)
	if errors.Is(err, fs.ErrNotExist) {
		return Policy{}, "", nil
	}
	if errors.Is(err, gitrepo.ErrTooLarge) {
		return Policy{}, err.Error(), nil
	}
	if err != nil {
		return Policy{}, "", err
	}
	policy, problems := Read(data, func(path string) ([]byte, error) { return v.History.File(commit, path) })
	if len(problems) > 0 {
		return Policy{}, desired.SummarizeProblems(problems).Whole, nil
	}
	return policy, "", nil
}

// Describe describes why the head was admitted. before is the previously applied commit, or "" if there was none.
func (a Admission) Describe(before string) string {
	switch {
	case before == "":
		return "the first commit that is seen here is trusted; what comes after it must be signed"
	case a.Commits == 1:
		return "signed by a signer who may change what it changes"
	}
	return fmt.Sprintf("%d commits, each signed by a signer who may change what it changes", a.Commits)
}
