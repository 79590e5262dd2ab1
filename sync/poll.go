package sync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/review"
)

// enforcementTimeout bounds the question to the Git host whether it enforces approvals.
const enforcementTimeout = 10 * time.Second

var errNoCommit = errors.New("the head of the branch was not accepted; see its commit status")

// poll reads the newest commit of the branch, and queues a reconcile of each cluster that it affects.
func (t *term) poll(ctx context.Context, reason schedule.Reason) {
	s := t.service
	if ctx.Err() != nil || (!s.cfg.PlanOnly && !s.elector.IsActive(ctx)) {
		return
	}
	isFirstPoll := t.fleet.Commit() == ""

	// Fetch the commit. A force push and a refused signature are reported before anything is saved, so that a crash loses neither.
	fetched, gitErr := t.branch.Fetch(ctx)
	if gitErr != nil && ctx.Err() == nil {
		s.log.Error("cannot poll the repository", "error", gitErr)
	}
	t.out.Fetched(ctx, fetched)

	// Find out what may be applied of it. Pull requests are compared with that, and not with what lacks its approvals.
	update := t.branch.Accept(ctx, fetched, t.fleet.AppliedCommits())
	t.reviews.SetBaseline(t.branch.Baseline())

	// Report its rules, or why it cannot be read. The Git host is asked whether it enforces approvals only if the rules are new.
	var unenforced condition.Condition
	if update.HasNewRules() && update.Rules.Rules.HasApprovals() {
		limited, cancel := context.WithTimeout(ctx, enforcementTimeout)
		unenforced = review.CheckEnforcement(limited, t.host, t.cfg.branch(), s.cfg.Shard)
		cancel()
	}
	refused := fetched.Refusal
	if unreadable := t.out.Read(ctx, update, unenforced); unreadable.IsSet() && !update.IsReread {
		refused = unreadable
	}

	var changed []string
	if update.IsNew {
		// Work out which clusters to manage, and report their manifests.
		next := t.fleet.Next(update)
		t.out.Manifests(ctx, update, next.Removed)
		t.announce(next)

		// Move the fleet, the rules and the commit statuses to the new head, all at once for a reconcile that begins.
		t.headMu.Lock()
		installed := t.fleet.Install(next)
		t.forget(installed.Dropped...)
		unblocked := t.promotion.SetHead(update.Commit, update.Rules, next.ListForPromotion())
		changed = slices.Compact(slices.Sorted(slices.Values(append(installed.Changed, unblocked...))))
		t.out.SetHead(update, installed.Members, changed)
		t.headMu.Unlock()

		t.out.Commits.PostRollUp(ctx)
	}

	// Publish the problems that no reconcile will report.
	if gitErr == nil && ctx.Err() == nil {
		t.out.HeadProblems(ctx, fetched.Commit.Hash, refused, t.fleet.FindUnreportedProblem(), maps.Keys(t.fleet.Clusters()))
	}
	if ctx.Err() != nil {
		return
	}

	// Until there is a commit to apply, the clusters of the inventory are checked and repaired. Git may be down, or its head refused.
	if added := t.fleet.FallBackToInventory(cmp.Or(gitErr, errNoCommit)); len(added) > 0 {
		t.announce(fleet.Roster{Names: added})
		changed = append(changed, added...)
	}

	// Queue the reconciles, and publish how the poll has ended.
	t.fleet.EnqueueChanged(ctx, changed, reason, isFirstPoll)
	t.markPolled()
	t.out.Polled(gitErr, t.session.ListDamaged()) //nolint:contextcheck // the session has its own context
	s.cfg.Listeners.OnPoll(t.fleet.Commit(), gitErr)
}

// announce publishes which clusters are managed, and releases the claims of all others.
func (t *term) announce(roster fleet.Roster) {
	if roster.Head.Commit.Hash != "" {
		t.logUnsavedClaims(t.claims.ReleaseUnmanaged(roster.Names))
	}
	t.out.Roster(roster)
}

// forget makes all parts forget the clusters that the fleet has dropped. The inventory is saved last, so that the next process
// repeats this if it is interrupted. The caller must hold t.headMu.
func (t *term) forget(dropped ...string) {
	for _, cluster := range dropped {
		t.service.reconciler.Forget(cluster)
		t.reviews.Clusters.Forget(cluster)
		t.out.Forget(cluster)
	}
	t.fleet.Save()
}
