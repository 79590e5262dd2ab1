package sync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

// acquireLease takes the lease of a cluster for a reconcile, unless the last one kept it. The commit is empty for a
// reconcile that only repairs.
func (r *repository) acquireLease(ctx context.Context, c desired.Cluster, commit string) (*lease.Lease, error) {
	held, err := r.takeLease(ctx, c, commit)
	if err == nil && commit != "" {
		r.leased.Store(c.Name, commit)
	}
	return held, err
}

func (r *repository) takeLease(ctx context.Context, c desired.Cluster, commit string) (*lease.Lease, error) {
	s := r.service
	if s.elector.Deposed(ctx) {
		return nil, context.Canceled
	}
	under, err := s.elector.Lease()
	if err != nil {
		return nil, err
	}
	if kept := s.leases.take(locationOf(c)); kept != nil && (kept.applies || commit == "") {
		if commit != "" {
			kept.For(commit)
		}
		return kept.Lease, nil
	} else if kept != nil { // it was taken without a check of the order of commits
		_ = kept.Release(ctx) // one that cannot be released expires
	}
	by := access.Identity("quorate run")
	source := ""
	if commit != "" {
		source = r.source()
	}
	held, err := s.access.AcquireLease(ctx, c, lease.Claim{Holder: by, Commit: commit, Source: source, Under: under, Admit: func(ctx context.Context, before lease.Record) error {
		if err := s.elector.Announce(ctx, locationOf(c)); err != nil || commit == "" || before.Commit == "" || before.Commit == commit {
			return err
		}
		if own, _ := r.leased.Load(c.Name); own == before.Commit && before.Source == source {
			return nil // this process applied that commit; its branch may have been reset since
		}
		return r.checkCommitOrder(ctx, c, commit, before)
	}})
	// A status has no room for the prefix beside the remedy of CommitOfAnother.
	if err != nil && !errors.Is(err, lease.ErrHeld) && ctx.Err() == nil && apply.ReasonOf(err).Code != condition.CommitOfAnother {
		err = condition.Fail(apply.ReasonOf(err).Prefix("nothing is changed without the cluster's lease: "))
	}
	return held, err
}

// checkCommitOrder refuses a commit that could undo that of the last lease holder. A commit from another source must be
// in this commit's history, because this mirror need not know a newer one. One source may go back, as its branch does.
func (r *repository) checkCommitOrder(ctx context.Context, c desired.Cluster, commit string, before lease.Record) error {
	newer, err := r.git.Overtaken(ctx, commit, before.Commit)
	if newer {
		why := condition.Of(condition.CommitOvertaken, "holder", before.Holder, "newer", fmt.Sprintf("%.10s", before.Commit), "commit", fmt.Sprintf("%.10s", commit))
		return fmt.Errorf("%w: %w", lease.ErrHeld, condition.Fail(why))
	}
	if err != nil || before.Source == "" || before.Source == r.source() {
		return err
	}
	if holds, err := r.git.Holds(commit, before.Commit); err != nil || holds {
		return err
	}
	return condition.Fail(condition.Of(condition.CommitOfAnother, "holder", before.Holder, "commit", fmt.Sprintf("%.10s", before.Commit),
		"source", strings.Join(strings.Fields(before.Source), " "), "lease", condition.Long{
			Whole: "its lease: aws s3 rm " + topology.NoteURL(c.ConfigBase, c.Name+"/lease.json"), Short: "lease.json (quorate doctor prints the command)",
		}))
}

// releaseLease gives a lease back after a reconcile. While work is in progress it is kept, so that no other process gets
// in between two reconciles.
func (s *Service) releaseLease(ctx context.Context, c desired.Cluster, commit string, held *lease.Lease, inProgress bool) {
	if inProgress && ctx.Err() == nil {
		s.leases.put(locationOf(c), held, commit != "") //nolint:contextcheck // it outlives this reconcile
		return
	}
	if err := held.Release(ctx); err != nil {
		s.log.Warn("the lease could not be given back, and ends by itself", "cluster", c.Name, "error", err, "after", access.LeaseTime().Round(time.Second))
	}
}

// leaseCache has the leases that are kept between reconciles, by cluster.
type leaseCache struct {
	mu     sync.Mutex
	leases map[leader.Location]*cachedLease
}

type cachedLease struct {
	*lease.Lease
	idle *time.Timer
	// applies is false if the last reconcile only repaired.
	applies bool
}

// leaseIdleTimeout is how long a lease is kept without a reconcile: the cluster's manifest may have been removed.
const leaseIdleTimeout = 2 * time.Minute

// acceptCommit returns the kept lease; nil if there is none, or it was lost.
func (c *leaseCache) take(cluster leader.Location) *cachedLease {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := c.leases[cluster]
	if kept == nil || !kept.idle.Stop() {
		return nil
	}
	delete(c.leases, cluster)
	select {
	case <-kept.Lost():
		return nil
	default:
		return kept
	}
}

func (c *leaseCache) put(cluster leader.Location, held *lease.Lease, applies bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leases == nil {
		c.leases = map[leader.Location]*cachedLease{}
	}
	kept := &cachedLease{Lease: held, applies: applies}
	kept.idle = time.AfterFunc(leaseIdleTimeout, func() {
		c.mu.Lock()
		if c.leases[cluster] == kept {
			delete(c.leases, cluster)
		}
		c.mu.Unlock()
		_ = held.Release(context.Background()) // one that cannot be released expires
	})
	c.leases[cluster] = kept
}

func (c *leaseCache) releaseAll(ctx context.Context) {
	c.mu.Lock()
	all := c.leases
	c.leases = nil
	c.mu.Unlock()
	for _, kept := range all {
		if kept.idle.Stop() {
			_ = kept.Release(ctx) // one that cannot be released expires
		}
	}
}
