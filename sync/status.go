package sync

import (
	"context"
	"fmt"
	"log/slog"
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

// A statusPoster posts commit statuses, and logs those that must be retried.
type statusPoster struct {
	next commitstatus.Poster
	log  *slog.Logger
}

// postTimeout bounds one write of a status or an audit record, also during a shutdown.
const postTimeout = 10 * time.Second

// applyContext returns the context of the commit status that shows whether a commit was applied to a cluster.
func applyContext(cluster string) string { return "quorate/apply/" + cluster }

// postApplyStatus posts the status that shows whether a commit was applied to a cluster.
func (p *statusPoster) postApplyStatus(ctx context.Context, commit, cluster string, reported applyStatus) {
	p.postStatus(ctx, commitstatus.Status{
		Commit:      commit,
		Context:     applyContext(cluster),
		State:       reported.state,
		Description: reported.description(),
	})
}

// postFailure posts a status with the context name that says why a commit is not applied.
func (p *statusPoster) postFailure(ctx context.Context, commit, name string, state commitstatus.State, why condition.Condition) {
	p.postStatus(ctx, commitstatus.Status{
		Commit:      commit,
		Context:     name,
		State:       state,
		Description: commitstatus.Describe(why),
	})
}

// postStatus posts a commit status. It does so even during a shutdown, because commits would otherwise stay pending forever. A
// failure is only logged: the poster keeps the status and retries.
func (p *statusPoster) postStatus(ctx context.Context, posted commitstatus.Status) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	if err := p.next.Post(ctx, posted); err != nil {
		p.log.Warn("cannot post a commit status; trying again later", "context", posted.Context, "error", err)
	}
}

// A waitState records what consecutive reconciles of a cluster have been waiting for, and since when.
type waitState struct {
	reason condition.Condition
	since  time.Time
}

// updated returns the state after another reconcile has ended. The start time is reset if the reason has changed.
func (w waitState) updated(current status.Status, now time.Time) waitState {
	why := current.SyncReason()
	if w.since.IsZero() || !why.IsSame(w.reason) {
		return waitState{reason: why, since: now}
	}
	return w
}

// endPending ends a cluster's pending statuses on earlier commits. A commit with the same manifests gets the final result of this
// commit. A commit with other manifests is immediately marked as superseded. That is posted as a success, because its author did
// nothing wrong and no Git host has a state for it.
func (cr *commitReporter) endPending(ctx context.Context, commit string, want desired.Cluster, reported applyStatus) {
	superseded := applyStatus{
		state: commitstatus.Success,
		text:  fmt.Sprintf("superseded by commit %s before its rollout ended", shortHash(commit)),
	}

	commits := []string{commit}
	for _, old := range slices.Backward(cr.cfg.Pending()) {
		if old.Context != applyContext(want.Name) || old.Commit == commit {
			continue
		}

		switch {
		case cr.digestAt(old.Commit, want.Name) != want.Digest:
			cr.poster.postApplyStatus(ctx, old.Commit, want.Name, superseded)
		case reported.state != commitstatus.Pending:
			commits = append(commits, old.Commit) // its change may have been applied while a later commit was the head
			reported.summary = cr.summarizeChanges(ctx, want, reported.state, commits...)
			cr.poster.postApplyStatus(ctx, old.Commit, want.Name, reported)
		}
		cr.rollUpStale.Store(true) // the earlier commit's summary of all clusters may be able to end now
	}
}

// summarizeChanges returns the prefix of a success status, such as "applied 3 changes; ", for the given commits. It returns ""
// for other states, for a deletion, or if the number is unknown. The number comes from the audit log, because the last reconcile
// of a change has an empty plan and may have run in another process.
func (cr *commitReporter) summarizeChanges(ctx context.Context, want desired.Cluster, state commitstatus.State, commits ...string) string {
	if state != commitstatus.Success || cr.cfg.Auditor == nil || want.Policy.Deletion {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()

	changes, err := cr.cfg.Auditor.Changes(ctx, want.Name, commits...)
	if err != nil {
		cr.cfg.Log.Warn("cannot count the commit's changes in the audit log", "cluster", want.Name, "error", err)
		return ""
	}
	if changes == 0 {
		return "no changes; "
	}
	return "applied " + printable.Count(changes, "change") + "; "
}

// digestCache caches the manifest digests of all clusters by commit. One commit can supersede another for all clusters, and the
// earlier commit should then be parsed only once.
type digestCache struct {
	mu       sync.Mutex
	byCommit map[digestKey]map[string]string
}

// A digestKey is a commit and the default state store, on which the digests also depend.
type digestKey struct{ commit, store string }

// maxDigestCommits is the number of commits at which the digestCache is cleared.
const maxDigestCommits = 8

// digestAt returns the digest of a cluster's manifests at a commit, or "" if they can no longer be read.
func (cr *commitReporter) digestAt(commit, cluster string) string {
	store := cr.cfg.Promotion.CurrentRulebook().Rules.StateStore
	cache := &cr.digests
	key := digestKey{commit: commit, store: store}

	cache.mu.Lock()
	digest := cache.byCommit[key][cluster]
	cache.mu.Unlock()
	if digest != "" {
		return digest
	}

	units, err := cr.manifests.At(commit, store)
	if err != nil {
		cr.cfg.Log.Warn("cannot read an earlier commit; it counts as superseded", "commit", commit, "error", err)
		return ""
	}

	digests := map[string]string{}
	for name, c := range manifests.Clusters(units) {
		digests[name] = c.Digest
	}

	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.byCommit == nil || len(cache.byCommit) == maxDigestCommits {
		cache.byCommit = map[digestKey]map[string]string{}
	}
	cache.byCommit[key] = digests
	return digests[cluster]
}
