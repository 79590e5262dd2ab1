package sync

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/status"
)

// postLimit bounds the posting of one status, also while the service stops.
const postLimit = 10 * time.Second

// applyContext is the name under which the fate of a commit is posted.
func applyContext(cluster string) string { return "quorate/apply/" + cluster }

// postApplyStatus says it even while the service stops, or commits would stay pending for ever.
// That it could not be said is logged: the poster keeps it and tries again.
func (s *controller) postApplyStatus(ctx context.Context, commit, cluster string, state commitstatus.State, text string) {
	s.postStatus(ctx, commitstatus.Status{Commit: commit, Context: applyContext(cluster), State: state, Description: text})
}

func (s *controller) postStatus(ctx context.Context, posted commitstatus.Status) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postLimit)
	defer cancel()
	if err := s.cfg.Poster.Post(ctx, posted); err != nil {
		s.cfg.Log.Warn("status not posted yet", "context", posted.Context, "error", err)
	}
}

// A wait is what the reconciles of a cluster wait for, one after another.
type wait struct {
	what  condition.Condition
	since time.Time
}

// after is the wait once another reconcile has ended.
func (w wait) after(s status.Status, now time.Time) wait {
	if why := s.SyncReason(); w.since.IsZero() || !why.Same(w.what) {
		return wait{why, now}
	}
	return w
}

// endPending ends the pending statuses of earlier commits. Those with the same manifests share the result of this commit. The
// others are superseded at once, as a success: their authors did nothing wrong, and no Git host has a state for it.
func (s *controller) endPending(ctx context.Context, commit string, want desired.Cluster, state commitstatus.State, text string) {
	commits := []string{commit}
	name := applyContext(want.Name)
	for _, old := range slices.Backward(s.cfg.Pending()) {
		switch {
		case old.Context != name || old.Commit == commit:
			continue
		case s.digestAt(old.Commit, want.Name) != want.Digest:
			s.postApplyStatus(ctx, old.Commit, want.Name, commitstatus.Success, fmt.Sprintf("superseded by commit %.10s before it was applied", commit))
		case state != commitstatus.Pending:
			commits = append(commits, old.Commit) // its change may have been applied while later commits counted
			s.postApplyStatus(ctx, old.Commit, want.Name, state, s.changes(ctx, want, state, commits...)+text)
		}
		s.rollUpStale.Store(true) // that of the earlier commit may end now
	}
}

// changes begins a success with what the commits changed, or with nothing if that is unknown. Only the audit log knows: the
// last reconcile of a change has an empty plan, and may be another process's.
func (s *controller) changes(ctx context.Context, want desired.Cluster, state commitstatus.State, commits ...string) string {
	if state != commitstatus.Success || s.cfg.Auditor == nil || want.Policy.Deletion {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postLimit)
	defer cancel()
	switch n, err := s.cfg.Auditor.Changes(ctx, want.Name, commits...); {
	case err != nil:
		s.cfg.Log.Warn("cannot read in the audit log what the commit changed", "cluster", want.Name, "error", err)
		return ""
	case n > 0:
		return "applied " + printable.Count(n, "change") + "; "
	}
	return "no changes; "
}

// commitDigests are the digests of all clusters by commit: a commit can supersede another for the whole fleet.
type commitDigests struct {
	mu sync.Mutex
	of map[[2]string]map[string]string // by commit and state store
}

const maxDigestCommits = 8

// digestAt stands for what a commit says of a cluster; empty if that cannot be read any more.
func (s *controller) digestAt(commit, cluster string) string {
	store := s.cfg.Promotion.Current().Rules.StateStore
	known := &s.digests
	key := [2]string{commit, store}
	known.mu.Lock()
	digest := known.of[key][cluster]
	known.mu.Unlock()
	if digest != "" {
		return digest
	}
	units, _ := s.manifests.At(commit, store)
	digests := map[string]string{}
	for name, c := range manifests.Clusters(units) {
		digests[name] = c.Digest
	}
	known.mu.Lock()
	defer known.mu.Unlock()
	if known.of == nil || len(known.of) == maxDigestCommits {
		known.of = map[[2]string]map[string]string{}
	}
	known.of[key] = digests
	return digests[cluster]
}

// postFailure posts why a commit is not applied.
func (s *controller) postFailure(ctx context.Context, commit, name string, state commitstatus.State, why condition.Condition) {
	s.postStatus(ctx, commitstatus.Status{Commit: commit, Context: name, State: state, Description: commitstatus.Describe(why)})
}
