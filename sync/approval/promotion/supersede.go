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

// A branchCommit is a commit of the branch, with the pull request that merged it, if any.
type branchCommit struct {
	gitrepo.MainlineCommit
	merge
}

// isUnindexed reports whether the commit is so new that the Git host may not know its pull request yet.
func (b branchCommit) isUnindexed() bool { return !b.found && time.Since(b.When).Abs() < maxIndexDelay }

// dropReverted removes each run of commits that together leave the files unchanged. Commits are newest first, and at least one is
// always kept. The newest commit of a run is kept if it reverts a pull request. Otherwise a direct push could undo an approved
// rollback.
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

// countReverted returns the largest n for which the newest n commits together leave the files accepted by touches unchanged.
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
			differs[path] = true
			if newest[path] == file.Before {
				delete(differs, path)
			}
		}
		if len(newest) > 0 && len(differs) == 0 {
			n = i + 1
		}
	}
	return n
}

// listApprovers returns the reviewers who have a stored approval of the cluster's current manifests that satisfies matches. It
// leaves out the pull request's author, reviewers who have since requested changes, and reviewers who have lost write access.
func (o *originResolver) listApprovers(ctx context.Context, c change, m merge, matches func(Approval) bool) ([]string, error) {
	if o.cfg.Approvals == nil || !m.found {
		return nil, nil
	}
	var names []string
	for _, a := range o.cfg.Approvals(c.cluster.Name, c.cluster.Digest) {
		isApprover := func(name string) bool { return strings.EqualFold(name, a.By) }
		if !matches(a) || isApprover(a.Author) || slices.ContainsFunc(m.objectors, isApprover) {
			continue
		}
		canWrite, err := o.hasWriteAccess(ctx, a.By)
		if err != nil {
			return nil, err
		}
		if canWrite {
			names = append(names, a.By)
		}
	}
	return names, nil
}

// addPlanApprovers adds the reviewers of the newest pull request who were shown the plan of exactly the current manifests (ADR
// 43). That plan included every unapplied commit, however it reached the branch, so their approval covers the whole change.
func (o *originResolver) addPlanApprovers(ctx context.Context, out *origin, c change, commits []branchCommit) error {
	i := slices.IndexFunc(commits, func(b branchCommit) bool { return b.found })
	if i < 0 {
		return nil
	}
	pr := commits[i].pullRequest
	names, err := o.listApprovers(ctx, c, commits[i].merge, func(a Approval) bool { return a.CoversUnapplied && a.PullRequest == pr.Number })
	if err != nil || len(names) == 0 {
		return err
	}
	// The authors of the unapplied commits cannot approve, unless the rules have already allowed their commits. Without that
	// exception a small team would have no reviewer left.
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
			if out.uncountedReason.Code == condition.DirectPush { // the direct push is covered now, although more approvals may be needed
				out.uncountedReason = condition.Condition{}
			}
		}
	}
	return nil
}

// wasAllowed reports whether the rules have already allowed the cluster to start applying a commit.
func (o *originResolver) wasAllowed(c change, commit string) (bool, error) {
	if c.allowed == "" {
		return false, nil
	}
	if onBranch, err := o.cfg.History.IsDescendant(c.head, c.allowed); err != nil || !onBranch {
		return false, err
	}
	return o.cfg.History.IsDescendant(c.allowed, commit)
}

// LastApplied returns the last commit that a cluster applied completely, and a function that matches the paths of the cluster's
// files. The commit is empty if it is unknown, or if the cluster has already applied the manifests with the given digest.
func (p *Promotion) LastApplied(cluster, digest string) (commit string, touches func(path string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.findCluster(cluster)
	applied := p.state.Progress[cluster]
	if c.Digest == "" || applied.Digest == digest && applied.Busy == "" {
		return "", nil
	}
	return applied.Applied, c.filesSince(applied)
}
