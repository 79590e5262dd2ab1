package sync

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// leaseCache stores the leases that are kept between reconciles, by cluster.
type leaseCache struct {
	mu     sync.Mutex
	leases map[leader.Location]*cachedLease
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
func (c *leaseCache) take(cluster leader.Location) *cachedLease {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A timer that cannot be stopped has fired, and releases the lease itself.
	kept := c.leases[cluster]
	if kept == nil || !kept.idleTimer.Stop() {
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

// put keeps a lease for the cluster's next reconcile. The lease is released if it is not taken within leaseIdleTimeout.
func (c *leaseCache) put(cluster leader.Location, held *lease.Lease, forCommit bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leases == nil {
		c.leases = map[leader.Location]*cachedLease{}
	}

	kept := &cachedLease{Lease: held, forCommit: forCommit}
	kept.idleTimer = time.AfterFunc(leaseIdleTimeout, func() {
		c.mu.Lock()
		if c.leases[cluster] == kept {
			delete(c.leases, cluster)
		}
		c.mu.Unlock()
		_ = held.Release(context.Background()) // a lease that cannot be released expires
	})
	c.leases[cluster] = kept
}

// releaseAll releases all cached leases, and clears the cache.
func (c *leaseCache) releaseAll(ctx context.Context) {
	c.mu.Lock()
	all := c.leases
	c.leases = nil
	c.mu.Unlock()

	for _, kept := range all {
		if kept.idleTimer.Stop() {
			_ = kept.Release(ctx) // a lease that cannot be released expires
		}
	}
}
