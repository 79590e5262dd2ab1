package promotion

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A branchCommit is a commit of the branch, with the pull request that brought it, if any.
type branchCommit struct {
	gitrepo.Landing
	merge
}

// isUnindexed reports that the commit is so new that the host may not know its pull request yet.
func (b branchCommit) isUnindexed() bool { return !b.found && time.Since(b.When).Abs() < indexLimit }

// dropReverted leaves out each run of commits that ends with the files that it began with. Commits are newest first, and the
// result has at least one. The last commit of a run stays if it reverts a pull request: otherwise a direct push could undo
// an approved rollback.
func dropReverted(commits []branchCommit, touches func(path string) bool) []branchCommit {
	var kept []branchCommit
	for rest := commits; len(rest) > 0; {
		n := countReverted(rest, touches)
		if n == 0 || slices.ContainsFunc(rest[1:n], func(b branchCommit) bool { return b.found || b.isUnindexed() }) {
			kept = append(kept, rest[0])
		}
		rest = rest[max(n, 1):]
	}
	if len(kept) == 0 {
		return commits[:min(len(commits), 1)]
	}
	return kept
}

// countReverted is the largest number of newest commits that together change no file.
func countReverted(commits []branchCommit, touches func(path string) bool) (n int) {
	newest := map[string]string{}
	differs := map[string]bool{}
	for i, b := range commits {
		for path, file := range b.Files {
			if !touches(path) {
				continue
			}
			if _, known := newest[path]; !known {
				newest[path] = file.After
			}
			if differs[path] = true; newest[path] == file.Before {
				delete(differs, path)
			}
		}
		if len(newest) > 0 && len(differs) == 0 {
			n = i + 1
		}
	}
	return n
}

// listApprovers returns who gave an approval of the cluster's present manifests that matches, may still write, and has not requested
// changes on the pull request since.
func (o *origins) listApprovers(ctx context.Context, c change, m merge, matches func(Approval) bool) ([]string, error) {
	if o.cfg.Approvals == nil || !m.found {
		return nil, nil
	}
	var names []string
	for _, a := range o.cfg.Approvals(c.cluster.Name, c.cluster.Digest) {
		is := func(name string) bool { return strings.EqualFold(name, a.By) }
		if !matches(a) || is(a.Author) || slices.ContainsFunc(m.against, is) {
			continue
		}
		may, err := o.mayWrite(ctx, a.By)
		if err != nil {
			return nil, err
		}
		if may {
			names = append(names, a.By)
		}
	}
	return names, nil
}

// supersede adds the reviewers of the newest pull request who were shown the plan of exactly the present manifests (ADR 43). That plan
// had everything that is not applied, however it came to the branch.
func (o *origins) supersede(ctx context.Context, out *origin, c change, commits []branchCommit) error {
	i := slices.IndexFunc(commits, func(b branchCommit) bool { return b.found })
	if i < 0 {
		return nil
	}
	pr := commits[i].pullRequest
	names, err := o.listApprovers(ctx, c, commits[i].merge, func(a Approval) bool { return a.CoversUnapplied && a.PullRequest == pr.Number })
	if err != nil || len(names) == 0 {
		return err
	}
	// Authors cannot approve their own changes this way either. Those whose changes were allowed already can: otherwise a small team
	// would have no reviewer left.
	authors := []string{pr.Author}
	for _, b := range dropReverted(commits, c.touches) {
		allowed, err := o.wasAllowed(c, b.Hash)
		if err != nil {
			return err
		}
		if !allowed {
			authors = append(authors, b.pullRequest.Author)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(authors, func(author string) bool { return strings.EqualFold(author, name) }) {
			out.approvals = append(out.approvals, rules.Person{Name: name})
			out.author = pr.Author
			out.pullRequest = pr.URL
			out.err = nil
			if out.uncounted.Code == condition.DirectPush { // what may be missing now is more approvals
				out.uncounted = condition.Condition{}
			}
		}
	}
	return nil
}

// wasAllowed reports that the rules have let the cluster begin to apply a commit.
func (o *origins) wasAllowed(c change, commit string) (bool, error) {
	if c.allowed == "" {
		return false, nil
	}
	if onBranch, err := o.cfg.History.Holds(c.head, c.allowed); err != nil || !onBranch {
		return false, err
	}
	return o.cfg.History.Holds(c.allowed, commit)
}

// LastApplied returns the last commit that a cluster applied completely, and a test for the paths of its files. The commit is empty if
// it is unknown, or if the cluster has applied the manifests with the digest.
func (p *Promotion) LastApplied(cluster, digest string) (commit string, touches func(path string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.cluster(cluster)
	applied := p.state.Progress[cluster]
	if c.Digest == "" || applied.Digest == digest && applied.Busy == "" {
		return "", nil
	}
	return applied.Applied, c.filesSince(applied)
}
