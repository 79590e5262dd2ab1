package commits

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/status"
)

// This file gives each commit the status of its own edits, where that is not the status of the cluster.

var (
	waitsForOthers = applyStatus{state: commitstatus.Pending, text: "waiting: its edits are kept back while others are applied"}
	appliedAhead   = applyStatus{state: commitstatus.Success, text: "applied ahead of the commits that wait"}
)

// newSupersededStatus is a success, because the author did nothing wrong and no Git host has a state for it.
func newSupersededStatus(by string) applyStatus {
	text := fmt.Sprintf("superseded by commit %s before its rollout ended; that commit gets the result", printable.ShortHash(by))
	return applyStatus{state: commitstatus.Success, text: text}
}

func newUnfinishedStatus(head string) applyStatus {
	return applyStatus{state: commitstatus.Pending, text: "not applied yet; commit " + printable.ShortHash(head) + " has the progress"}
}

// ownStatus returns the status of the head. reported is that of the cluster, which may be about the edits of other commits.
func ownStatus(head string, s status.Status, account rollouts.Account, reported applyStatus) applyStatus {
	change := s.Reconcile.Change
	switch {
	case slices.Contains(change.Waiting, head) && !change.AdmittedDone:
		return waitsForOthers
	case slices.Contains(account.Ahead, head) && reported.state == commitstatus.Pending:
		return appliedAhead
	}
	return reported
}

// stateOn returns the state of a cluster's apply status on a commit, or "" if it has none.
func (r *Reporter) stateOn(commit, cluster string) commitstatus.State {
	for _, posted := range r.cfg.Posted.Statuses(commit) {
		if posted.Context == applyContext(cluster) {
			return posted.State
		}
	}
	return ""
}

// reportListed posts on the earlier commits that the records of rollouts list. A commit stays pending while any of its edits is still
// to be applied, and then gets the result. Of those that were never the head, only merges and the commits of a part get a status.
func (r *Reporter) reportListed(ctx context.Context, run Reconcile, s status.Status, account rollouts.Account, reported applyStatus) {
	name, waiting := run.want.Name, s.Reconcile.Change.Waiting
	post := func(commit string, next applyStatus) {
		r.postApplyStatus(ctx, commit, name, next)
		r.rollUpStale.Store(true) // the commit's summary of all clusters may be able to end now
	}

	// If the head is done, the newest of the unfinished commits shows what the cluster does.
	showsProgress := ""
	if n := len(account.Unfinished); n > 0 && slices.Contains(account.Ahead, run.commit) && reported.state == commitstatus.Pending {
		showsProgress = account.Unfinished[n-1].Hash
	}

	for _, commit := range account.Unfinished {
		state, waits := r.stateOn(commit.Hash, name), slices.Contains(waiting, commit.Hash)
		switch {
		case commit.Hash == run.commit:
		case commit.Hash == showsProgress && (!waits || s.Reconcile.Change.AdmittedDone):
			r.postApplyStatus(ctx, commit.Hash, name, reported)
		case waits && state != commitstatus.Pending:
			post(commit.Hash, waitsForOthers)
		case commit.SupersededBy != "" && state == commitstatus.Pending && !waits:
			post(commit.Hash, newSupersededStatus(commit.SupersededBy))
		case commit.SupersededBy == "" && state == "" && (commit.IsMerge() || len(waiting) > 0):
			post(commit.Hash, newUnfinishedStatus(run.commit))
		}
	}

	heads := []string{run.commit}
	for _, commit := range slices.Backward(account.Applied) {
		state, isAhead := r.stateOn(commit.Hash, name), slices.Contains(account.Ahead, commit.Hash)
		hasFailed := state == commitstatus.Failure || state == commitstatus.Error
		isDue := state == "" && (commit.IsMerge() || isAhead) && !account.AppliedAt.Before(run.began)

		switch {
		case commit.Hash == run.commit, slices.Contains(account.Damaging, commit.Hash):
			continue
		case state != commitstatus.Pending && !isDue && (!hasFailed || commit.SupersededBy != ""):
			continue
		case commit.SupersededBy != "":
			post(commit.Hash, newSupersededStatus(commit.SupersededBy))
		case isAhead:
			post(commit.Hash, appliedAhead)
		case reported.state == commitstatus.Success:
			heads = append(heads, commit.Hash) // its change may have been applied while a later commit was the head
			reported.summary = r.summarizeChanges(ctx, run.want, reported.state, heads...)
			post(commit.Hash, reported)
		default:
			continue
		}

		if hasFailed {
			r.endRollUp(ctx, commit.Hash, run.commit)
		}
	}
}

// endUnlisted ends a cluster's pending statuses on the earlier commits that no record lists, such as one that only edits a README. A
// commit with the same manifests as the head gets its final result. Any other is marked as superseded at once.
func (r *Reporter) endUnlisted(ctx context.Context, head string, want desired.Cluster, reported applyStatus, account rollouts.Account) {
	commits := []string{head}
	for _, old := range slices.Backward(r.cfg.Posted.Pending()) {
		isListed := changelog.Index(account.Unfinished, old.Commit) >= 0
		if old.Context != applyContext(want.Name) || old.Commit == head || isListed {
			continue
		}

		switch {
		case r.digestAt(old.Commit, want.Name) != want.SpecDigest:
			r.postApplyStatus(ctx, old.Commit, want.Name, newSupersededStatus(head))
		case reported.state != commitstatus.Pending:
			commits = append(commits, old.Commit) // its change may have been applied while a later commit was the head
			reported.summary = r.summarizeChanges(ctx, want, reported.state, commits...)
			r.postApplyStatus(ctx, old.Commit, want.Name, reported)
		}
		r.rollUpStale.Store(true) // the earlier commit's summary of all clusters may be able to end now
	}
}

// reportFault gives a failure to the earlier commits that have caused it. Say that a commit sets a bad image, and another adds a label
// before the first new node has failed. The first must fail. The second fails only while it is the head.
func (r *Reporter) reportFault(ctx context.Context, run Reconcile, s status.Status, account rollouts.Account, reported applyStatus) {
	name := run.want.Name
	if heldUp := run.cluster.heldUpCommit; heldUp != "" && heldUp != run.commit && r.stateOn(heldUp, name) == commitstatus.Failure {
		next := newSupersededStatus(run.commit)
		if at := changelog.Index(account.Unfinished, heldUp); at >= 0 && account.Unfinished[at].SupersededBy == "" {
			next = newUnfinishedStatus(run.commit)
		}
		r.postApplyStatus(ctx, heldUp, name, next)
		r.endRollUp(ctx, heldUp, run.commit)
	}

	run.cluster.heldUpCommit = ""
	isFault := s.Operation.Halted || s.SyncReason().Who == condition.Author
	if !isFault || len(s.Causes) == 0 || reported.state != commitstatus.Failure {
		return
	}
	if !s.IsCause(run.commit) {
		run.cluster.heldUpCommit = run.commit
	}

	for _, blamed := range s.Causes[max(0, len(s.Causes)-status.MaxShownCauses):] {
		if blamed.Commit != run.commit && r.stateOn(blamed.Commit, name) != commitstatus.Failure {
			r.postApplyStatus(ctx, blamed.Commit, name, reported)
			r.endRollUp(ctx, blamed.Commit, run.commit)
		}
	}
}

// reportDamage takes back the success of an earlier commit if damage has followed it. Say that a commit revokes a permission, another
// edits the README, and then the targets fail. The first commit gets its success back if they recover under the same manifests.
func (r *Reporter) reportDamage(ctx context.Context, run Reconcile, result reconcile.Result, damaging []string, reported applyStatus) {
	if reported.state == commitstatus.Success {
		for commit, digest := range run.cluster.damagingCommits {
			if digest == run.want.SpecDigest {
				r.postApplyStatus(ctx, commit, run.want.Name, reported)
				r.endRollUp(ctx, commit, run.commit)
			}
		}
		clear(run.cluster.damagingCommits)
		return
	}

	for _, blamed := range damaging {
		if _, isPosted := run.cluster.damagingCommits[blamed]; isPosted || blamed == run.commit || len(result.Watch.Damage) == 0 {
			continue
		}

		run.cluster.damagingCommits[blamed] = r.digestAt(result.Watch.DamagedBy, run.want.Name)
		r.postApplyStatus(ctx, blamed, run.want.Name, newApplyStatus(commitstatus.Failure, result.Watch.Damage[0]))
		r.endRollUp(ctx, blamed, run.commit)
	}
}
