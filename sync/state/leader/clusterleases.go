package leader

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
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state/lease"
)

// An Acquirer takes the lease in a cluster's state store.
type Acquirer interface {
	AcquireLease(ctx context.Context, cluster desired.Cluster, claim lease.Claim) (*lease.Lease, error)
}

// History compares the commits of the followed ref.
type History interface {
	IsSupersededBy(ctx context.Context, commit, other string) (bool, error)
	IsDescendant(commit, older string) (bool, error)
}

// ClusterLeases acquires the leases of clusters during one term, under the leader's lease. It is safe for concurrent use.
type ClusterLeases struct {
	Elector *Elector
	Access  Acquirer
	History History
	// Source is that of the [Candidacy].
	Source string

	// leasedCommits maps a cluster name to the commit for which it was last locked in this term.
	leasedCommits sync.Map

	// kept has the leases that are kept between reconciles.
	mu   sync.Mutex
	kept map[Location]*cachedLease
}

// Acquire returns a cluster's lease, the lock in its state store that lets only one process change it, and remembers the
// commit that it was acquired for. commit is empty for a reconcile that only repairs.
func (l *ClusterLeases) Acquire(ctx context.Context, cluster desired.Cluster, commit string) (*lease.Lease, error) {
	held, err := l.reuseOrAcquireLease(ctx, cluster, commit)
	if err != nil {
		return nil, err
	}
	if commit != "" {
		l.leasedCommits.Store(cluster.Name, commit)
	}
	return held, nil
}

// reuseOrAcquireLease returns the lease that the previous reconcile kept, or else acquires the lease in the state store.
func (l *ClusterLeases) reuseOrAcquireLease(ctx context.Context, cluster desired.Cluster, commit string) (*lease.Lease, error) {
	if l.Elector.IsDeposed(ctx) {
		return nil, context.Canceled
	}
	leaderLease, err := l.Elector.Lease()
	if err != nil {
		return nil, err
	}

	if kept := l.reuseLease(ctx, cluster, commit); kept != nil {
		return kept, nil
	}

	source := ""
	if commit != "" {
		source = l.Source
	}
	held, err := l.Access.AcquireLease(ctx, cluster, lease.Claim{
		Holder: l.Elector.cfg.Identity,
		Commit: commit,
		Source: source,
		Parent: leaderLease,
		Admit: func(ctx context.Context, before lease.Record) error {
			return l.admitLease(ctx, cluster, commit, source, before)
		},
	})
	if err != nil {
		return nil, explainLeaseError(ctx, err)
	}
	return held, nil
}

// reuseLease returns the lease that the previous reconcile kept, or nil if there is none that may be used for the commit.
func (l *ClusterLeases) reuseLease(ctx context.Context, cluster desired.Cluster, commit string) *lease.Lease {
	kept := l.take(LocationOf(cluster))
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
func (l *ClusterLeases) admitLease(ctx context.Context, cluster desired.Cluster, commit, source string, before lease.Record) error {
	if err := l.Elector.Announce(ctx, LocationOf(cluster)); err != nil {
		return fmt.Errorf("write the leader's location to the state store: %w", err)
	}

	if commit == "" || before.Commit == "" || before.Commit == commit {
		return nil
	}
	if own, _ := l.leasedCommits.Load(cluster.Name); own == before.Commit && before.Source == source {
		return nil // this process applied that commit; its branch may have been reset since
	}
	return l.checkCommitOrder(ctx, cluster, commit, before)
}

// checkCommitOrder refuses a commit that could undo the commit of the previous lease holder. If that holder followed another
// repository, ref or folder, its commit must be in this commit's history, because this mirror may not know a newer one. If it
// followed the same one, the commit may move backwards, if the branch was reset.
//
// Say that a team moves a cluster from a service that follows the tag v1 to one that follows main, and forgets to stop the first.
// The lease only keeps them from working at once. Without this check they would take turns, and replace all nodes each time.
func (l *ClusterLeases) checkCommitOrder(ctx context.Context, cluster desired.Cluster, commit string, before lease.Record) error {
	newer, err := l.History.IsSupersededBy(ctx, commit, before.Commit)
	if err != nil {
		return err
	}
	if newer {
		why := condition.Of(condition.CommitOvertaken,
			"holder", before.Holder,
			"newer", printable.ShortHash(before.Commit),
			"commit", printable.ShortHash(commit),
		)
		return fmt.Errorf("%w: %w", lease.ErrHeld, condition.Fail(why))
	}
	if before.Source == "" || before.Source == l.Source {
		return nil
	}

	containsPrevious, err := l.History.IsDescendant(commit, before.Commit)
	if err != nil {
		return err
	}
	if containsPrevious {
		return nil
	}

	return condition.Fail(condition.Of(condition.ServiceConflict,
		"holder", before.Holder,
		"commit", printable.ShortHash(before.Commit),
		"source", strings.Join(strings.Fields(before.Source), " "),
		"lease", condition.Long{
			Whole: "its lease: aws s3 rm " + topology.DocumentURL(cluster.ConfigBase, cluster.Name+"/lease.json"),
			Short: "lease.json (quorate doctor prints the command)",
		},
	))
}

// Release releases a cluster's lease after a reconcile. While work is in progress it keeps the lease instead, so that no
// other process can take it between two reconciles.
func (l *ClusterLeases) Release(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease, inProgress bool) {
	if inProgress && ctx.Err() == nil {
		l.put(LocationOf(cluster), held, commit != "") //nolint:contextcheck // it outlives this reconcile
		return
	}

	if err := held.Release(ctx); err != nil {
		l.Elector.cfg.Log.Warn("cannot release the cluster's lease; it will expire",
			"cluster", cluster.Name,
			"error", err,
			"after", l.Elector.cfg.LeaseTime.Round(time.Second),
		)
	}
}

type cachedLease struct {
	*lease.Lease
	// idleTimer releases the lease after leaseIdleTimeout.
	idleTimer *time.Timer
	// forCommit is false if the last reconcile only repaired, and so named no commit.
	forCommit bool
}

// leaseIdleTimeout is how long a lease is kept without a reconcile. The next reconcile may never come, for example if the
// cluster's manifests were removed.
const leaseIdleTimeout = 2 * time.Minute

// take removes a cluster's lease from the cache and returns it. It returns nil if there is none, or if the lease has timed out or
// was lost.
func (l *ClusterLeases) take(cluster Location) *cachedLease {
	l.mu.Lock()
	defer l.mu.Unlock()

	// A timer that cannot be stopped has fired, and releases the lease itself.
	kept := l.kept[cluster]
	if kept == nil || !kept.idleTimer.Stop() {
		return nil
	}
	delete(l.kept, cluster)

	select {
	case <-kept.Lost():
		return nil
	default:
		return kept
	}
}

// put keeps a lease for the cluster's next reconcile. The lease is released if it is not taken within leaseIdleTimeout.
func (l *ClusterLeases) put(cluster Location, held *lease.Lease, forCommit bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.kept == nil {
		l.kept = map[Location]*cachedLease{}
	}

	kept := &cachedLease{Lease: held, forCommit: forCommit}
	kept.idleTimer = time.AfterFunc(leaseIdleTimeout, func() {
		l.mu.Lock()
		if l.kept[cluster] == kept {
			delete(l.kept, cluster)
		}
		l.mu.Unlock()
		_ = held.Release(context.Background()) // a lease that cannot be released expires
	})
	l.kept[cluster] = kept
}

// ReleaseAll releases all cached leases, and clears the cache.
func (l *ClusterLeases) ReleaseAll(ctx context.Context) {
	l.mu.Lock()
	all := l.kept
	l.kept = nil
	l.mu.Unlock()

	for _, kept := range all {
		if kept.idleTimer.Stop() {
			_ = kept.Release(ctx) // a lease that cannot be released expires
		}
	}
}
