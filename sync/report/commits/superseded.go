package commits

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
)

// endPending ends a cluster's pending statuses on earlier commits. A commit with the same change gets the final result of this
// commit. A commit with another change is immediately marked as superseded. That is posted as a success, because its author did
// nothing wrong and no Git host has a state for it.
func (r *Reporter) endPending(ctx context.Context, commit string, want desired.Cluster, reported applyStatus) {
	commits := []string{commit}
	for _, old := range slices.Backward(r.cfg.Posted.Pending()) {
		if old.Context != applyContext(want.Name) || old.Commit == commit {
			continue
		}

		switch {
		case r.digestAt(old.Commit, want.Name) != want.SpecDigest:
			r.postApplyStatus(ctx, old.Commit, want.Name, newSupersededStatus(commit))
		case reported.state != commitstatus.Pending:
			commits = append(commits, old.Commit) // its change may have been applied while a later commit was the head
			reported.summary = r.summarizeChanges(ctx, want, reported.state, commits...)
			r.postApplyStatus(ctx, old.Commit, want.Name, reported)
		}
		r.rollUpStale.Store(true) // the earlier commit's summary of all clusters may be able to end now
	}
}

func newSupersededStatus(by string) applyStatus {
	text := fmt.Sprintf("superseded by commit %s before its rollout ended; that commit gets the result", printable.ShortHash(by))
	return applyStatus{state: commitstatus.Success, text: text}
}

// reportBlame gives the failure of a halt to the earlier commit that has caused it. Say that a commit sets a bad image, and another
// adds a label before the first new node has failed. The first was marked as superseded, and would stay green. The second
// fails only while it is the head.
func (r *Reporter) reportBlame(ctx context.Context, run Reconcile, blamed string, reported applyStatus) {
	if heldUp := run.cluster.heldUpCommit; heldUp != "" && heldUp != run.commit {
		r.postApplyStatus(ctx, heldUp, run.want.Name, newSupersededStatus(run.commit))
		r.endRollUp(ctx, heldUp, run.commit)
	}

	run.cluster.heldUpCommit = ""
	if blamed == "" || blamed == run.commit || reported.state != commitstatus.Failure {
		return
	}
	run.cluster.heldUpCommit = run.commit

	isGreen := func(posted commitstatus.Status) bool {
		return posted.Context == applyContext(run.want.Name) && posted.State == commitstatus.Success
	}
	if !slices.ContainsFunc(r.cfg.Posted.Statuses(blamed), isGreen) {
		return
	}

	r.postApplyStatus(ctx, blamed, run.want.Name, reported)
	r.endRollUp(ctx, blamed, run.commit)
}

// reportDamage takes back the success of an earlier commit if damage has followed it. Say that a commit revokes a permission, another
// edits the README, and then the targets fail. The first commit gets its success back if they recover under the same manifests.
func (r *Reporter) reportDamage(ctx context.Context, run Reconcile, result reconcile.Result, reported applyStatus) {
	blamed, failed := result.Watch.DamagedBy, run.cluster.damagingCommit
	if failed != "" && reported.state == commitstatus.Success {
		run.cluster.damagingCommit = ""
		if r.digestAt(failed, run.want.Name) == run.want.SpecDigest {
			r.postApplyStatus(ctx, failed, run.want.Name, reported)
			r.endRollUp(ctx, failed, run.commit)
		}
	}

	if blamed == "" || blamed == run.commit || blamed == failed || reported.state == commitstatus.Success {
		return
	}
	run.cluster.damagingCommit = blamed
	r.postApplyStatus(ctx, blamed, run.want.Name, newApplyStatus(commitstatus.Failure, result.Watch.Damage[0]))
	r.endRollUp(ctx, blamed, run.commit)
}

// A digestKey is a commit and the default state store, on which the digests also depend.
type digestKey struct{ commit, store string }

// maxDigestCommits is the number of commits whose digests are cached.
const maxDigestCommits = 8

// digestAt returns the SpecDigest of a cluster's manifests at a commit, or "" if they can no longer be read.
func (r *Reporter) digestAt(commit, cluster string) string {
	store := r.cfg.Promotion.CurrentRulebook().Rules.StateStore
	cached, _ := r.digests.Get(digestKey{commit: commit, store: store})
	digests, _ := cached.(map[string]string)
	if digest := digests[cluster]; digest != "" {
		return digest
	}

	units, err := r.cfg.Manifests.At(commit, store)
	if err != nil {
		r.cfg.Log.Warn("cannot read an earlier commit; it counts as superseded", "commit", commit, "error", err)
		return ""
	}

	return r.RememberDigests(commit, store, units)[cluster]
}

// RememberDigests caches and returns the SpecDigest of each cluster among the units of a commit, which were read with the default state
// store. Call it for each head, because the mirror does not answer while a poll waits for the Git host.
func (r *Reporter) RememberDigests(commit, store string, units map[string]manifests.Unit) map[string]string {
	digests := map[string]string{}
	for name, c := range manifests.Clusters(units) {
		digests[name] = c.SpecDigest
	}
	r.digests.Add(digestKey{commit: commit, store: store}, digests)
	return digests
}
