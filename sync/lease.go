package sync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// A leaseKeeper acquires the leases of clusters during one term as the leader.
type leaseKeeper struct {
	service  *Service
	checkout *checkout
	// leasedCommits maps a cluster name to the commit for which it was last locked in this term.
	leasedCommits sync.Map
}

// acquireLease returns a cluster's lease, the lock in its state store that lets only one process change it, and remembers the
// commit that it was acquired for. commit is empty for a reconcile that only repairs.
func (k *leaseKeeper) acquireLease(ctx context.Context, cluster desired.Cluster, commit string) (*lease.Lease, error) {
	held, err := k.reuseOrAcquireLease(ctx, cluster, commit)
	if err != nil {
		return nil, err
	}
	if commit != "" {
		k.leasedCommits.Store(cluster.Name, commit)
	}
	return held, nil
}

// reuseOrAcquireLease returns the lease that the previous reconcile kept, or else acquires the lease in the state store.
func (k *leaseKeeper) reuseOrAcquireLease(ctx context.Context, cluster desired.Cluster, commit string) (*lease.Lease, error) {
	elector := k.service.elector
	if elector.IsDeposed(ctx) {
		return nil, context.Canceled
	}
	leaderLease, err := elector.Lease()
	if err != nil {
		return nil, err
	}

	if kept := k.reuseLease(ctx, cluster, commit); kept != nil {
		return kept, nil
	}

	source := ""
	if commit != "" {
		source = k.checkout.sourceID()
	}
	held, err := k.service.access.AcquireLease(ctx, cluster, lease.Claim{
		Holder: access.Identity("quorate run"),
		Commit: commit,
		Source: source,
		Parent: leaderLease,
		Admit: func(ctx context.Context, before lease.Record) error {
			return k.admitLease(ctx, cluster, commit, source, before)
		},
	})
	if err != nil {
		return nil, explainLeaseError(ctx, err)
	}
	return held, nil
}

// reuseLease returns the lease that the previous reconcile kept, or nil if there is none that may be used for the commit.
func (k *leaseKeeper) reuseLease(ctx context.Context, cluster desired.Cluster, commit string) *lease.Lease {
	kept := k.service.leases.take(locationOf(cluster))
	if kept == nil {
		return nil
	}
	if commit == "" {
		return kept.Lease
	}

	// A lease that was acquired for a repair has not been through checkCommitOrder.
	if !kept.forCommit {
		_ = kept.Release(ctx) // a lease that cannot be released expires
		return nil
	}
	kept.SetCommit(commit)
	return kept.Lease
}

// explainLeaseError adds to the error of acquiring a lease what that means for the cluster.
func explainLeaseError(ctx context.Context, err error) error {
	if errors.Is(err, lease.ErrHeld) || ctx.Err() != nil {
		return err
	}

	// The remedy of ServiceConflict is so long that a commit status has no room for the prefix.
	why := apply.ReasonOf(err)
	if why.Is(condition.ServiceConflict) {
		return err
	}
	return condition.Fail(why.Prefix("nothing is changed without the cluster's lease: "))
}

// admitLease runs before a cluster's lease is taken over from its previous holder, whose record is before. It writes the location
// of the leader's lease to the cluster's state store, and refuses a commit that could undo the previous holder's commit.
func (k *leaseKeeper) admitLease(ctx context.Context, cluster desired.Cluster, commit, source string, before lease.Record) error {
	if err := k.service.elector.Announce(ctx, locationOf(cluster)); err != nil {
		return fmt.Errorf("write the leader's location to the state store: %w", err)
	}

	if commit == "" || before.Commit == "" || before.Commit == commit {
		return nil
	}
	if own, _ := k.leasedCommits.Load(cluster.Name); own == before.Commit && before.Source == source {
		return nil // this process applied that commit; its branch may have been reset since
	}
	return k.checkCommitOrder(ctx, cluster, commit, before)
}

// checkCommitOrder refuses a commit that could undo the commit of the previous lease holder. If that holder followed another
// repository, ref or folder, its commit must be in this commit's history, because this mirror may not know a newer one. If it
// followed the same one, the commit may move backwards, if the branch was reset.
func (k *leaseKeeper) checkCommitOrder(ctx context.Context, cluster desired.Cluster, commit string, before lease.Record) error {
	newer, err := k.checkout.git.IsSupersededBy(ctx, commit, before.Commit)
	if err != nil {
		return err
	}
	if newer {
		why := condition.Of(condition.CommitOvertaken,
			"holder", before.Holder,
			"newer", shortHash(before.Commit),
			"commit", shortHash(commit),
		)
		return fmt.Errorf("%w: %w", lease.ErrHeld, condition.Fail(why))
	}
	if before.Source == "" || before.Source == k.checkout.sourceID() {
		return nil
	}

	containsPrevious, err := k.checkout.git.IsDescendant(commit, before.Commit)
	if err != nil {
		return err
	}
	if containsPrevious {
		return nil
	}

	return condition.Fail(condition.Of(condition.ServiceConflict,
		"holder", before.Holder,
		"commit", shortHash(before.Commit),
		"source", strings.Join(strings.Fields(before.Source), " "),
		"lease", condition.Long{
			Whole: "its lease: aws s3 rm " + topology.DocumentURL(cluster.ConfigBase, cluster.Name+"/lease.json"),
			Short: "lease.json (quorate doctor prints the command)",
		},
	))
}

// releaseLease releases a cluster's lease after a reconcile. While work is in progress it keeps the lease instead, so that no
// other process can take it between two reconciles.
func (s *Service) releaseLease(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease, inProgress bool) {
	if inProgress && ctx.Err() == nil {
		s.leases.put(locationOf(cluster), held, commit != "") //nolint:contextcheck // it outlives this reconcile
		return
	}

	if err := held.Release(ctx); err != nil {
		s.log.Warn("cannot release the cluster's lease; it will expire",
			"cluster", cluster.Name,
			"error", err,
			"after", access.LeaseTime().Round(time.Second),
		)
	}
}
