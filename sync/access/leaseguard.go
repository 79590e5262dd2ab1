package access

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// clients holds the AWS clients and the current lease of one cluster.
type clients struct {
	*accountClients
	// lease is the lock on the cluster that the running reconcile holds. It is nil before the first reconcile.
	lease atomic.Pointer[lease.Lease]
}

// requireLease rejects a mutating call unless the cluster's lease is held.
func (c *clients) requireLease(ctx context.Context, operation string) error {
	held := c.lease.Load()
	if held == nil {
		return fmt.Errorf("%s was not sent: the lease is not held", operation)
	}
	return held.Guard(ctx, operation)
}

// leaseDeadline returns the time by which mutating calls must have finished. It is zero if there is no lease.
func (c *clients) leaseDeadline() time.Time {
	if held := c.lease.Load(); held != nil {
		return held.Deadline()
	}
	return time.Time{}
}

// newWriteClients returns AWS clients that can change the cluster while its lease is held. An assumed role gets a new session for
// each commit.
func (a *Accounts) newWriteClients(ctx context.Context, c *clients, cluster desired.Cluster, commit string) (awsapi.Clients, error) {
	options := a.awsOptions(cluster.Name, cluster.Region)
	options.SessionName = sessionName(commit)
	if !a.cfg.ReadOnly { // without a guard, the clients refuse every write
		options.Guard = c.requireLease
		options.LeaseDeadline = c.leaseDeadline
	}
	return awsapi.Load(ctx, options)
}
