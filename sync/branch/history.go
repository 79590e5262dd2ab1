package branch

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/rules/edits"
)

// IsInHistory reports whether older is commit or one of its ancestors. An error of the mirror counts as a force push, which only makes
// a destructive plan wait.
//
// Every reconcile asks this, and the mirror does not answer while a poll waits for the Git host. So what is known is not asked again.
func (b *Branch) IsInHistory(commit, older string) bool {
	known, found := b.descendants.Load(older)
	if commit == older || commit == known {
		return true
	}
	if last, _ := b.notInHistory.Load(older); last == commit {
		return false
	}

	// older may be years back, so the search ends at the last commit that is known to have it.
	if found {
		if isLater, _ := b.cfg.Repository.IsDescendant(commit, known.(string)); isLater {
			b.descendants.Store(older, commit)
			return true
		}
	}

	isLater, err := b.cfg.Repository.IsDescendant(commit, older)
	if isLater {
		b.descendants.Store(older, commit)
	} else if err == nil {
		b.notInHistory.Store(older, commit)
	}
	return isLater
}

// extendHistory notes that a new head has all that the previous one had, unless the branch was force-pushed. The Git host may hang
// by the time that a reconcile asks.
func (b *Branch) extendHistory(previous, head string) {
	if previous == "" || !b.IsInHistory(head, previous) {
		return
	}
	for older := range b.descendants.Range {
		b.descendants.CompareAndSwap(older, previous, head)
	}
}

// minPatience is the least time for which [Branch.AskForHead] waits. A slow Git host gets patienceFactor times an idle poll.
const (
	minPatience    = 5 * time.Second
	patienceFactor = 4
)

// AskForHead asks the remote for its newest commit, for a reconcile that is about to act. It does not count as a poll.
//
// It gives up on a Git host that hangs long before a poll does, because the cluster's status is not renewed meanwhile. The next steps
// of that reconcile then fail at once.
func (b *Branch) AskForHead(ctx context.Context) (string, error) {
	patience := max(minPatience, patienceFactor*time.Duration(b.idlePollTook.Load()))
	errSilent := fmt.Errorf("the Git host has not answered within %s", patience.Round(time.Second))
	if gaveUp := b.gaveUpAt.Load(); gaveUp != nil && time.Since(*gaveUp) < minPatience {
		return "", errSilent
	}

	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	head, err := b.cfg.Repository.Peek(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		b.gaveUpAt.Store(new(time.Now()))
		return "", errSilent
	}
	return head, err
}

// FindRoot returns the first commit in the history of a commit, or "" if that cannot be read. It reads the whole history once, and not
// for each cluster.
func (b *Branch) FindRoot(commit string) string {
	if known := b.root.Load(); known != nil && b.IsInHistory(commit, *known) {
		return *known
	}

	root, err := b.cfg.Repository.FindRoot(commit)
	if err != nil {
		b.cfg.Log.Warn("cannot find the first commit of the branch", "error", err)
		return ""
	}
	b.descendants.Store(root, commit)
	b.root.Store(&root)
	return root
}

// listedCommits is an answer of [Branch.ListCommits]. retryAt is zero unless it is incomplete.
type listedCommits struct {
	base, head string
	history    edits.History
	retryAt    time.Time
}

// ListCommits returns how a cluster's manifests got from one commit to a later one, or zero if that is unknown. Every reconcile of a
// cluster that waits asks this, so the answer is kept.
func (b *Branch) ListCommits(ctx context.Context, query authorization.CommitQuery) edits.History {
	if b.approvals == nil || query.Base == "" {
		return edits.History{}
	}

	stored, _ := b.listed.Load(query.Cluster)
	last, _ := stored.(listedCommits)
	if last.base == query.Base && last.head == query.Head && (last.retryAt.IsZero() || time.Now().Before(last.retryAt)) {
		return last.history
	}

	history, err := b.approvals.ListCommits(ctx, query)
	next := listedCommits{base: query.Base, head: query.Head, history: history}
	if err != nil {
		b.cfg.Log.Warn("cannot tell the waiting merges apart", "cluster", query.Cluster, "error", err)
		next.retryAt = time.Now().Add(time.Minute)
	}
	b.listed.Store(query.Cluster, next)
	return history
}
