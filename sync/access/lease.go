package access

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// LeaseTimeVariable names the environment variable that shortens all leases of a process, as a Go duration. It is for
// simulated regions, whose reads lag less than those of AWS.
const LeaseTimeVariable = "QUORATE_LEASE_TIME"

// ClockSkewVariable moves the clock that leases are measured with, so that tests can show that skew does no harm.
const ClockSkewVariable = "QUORATE_CLOCK_AHEAD"

// LeaseTime is how long a lease lasts without renewal.
func LeaseTime() time.Duration {
	if d, err := time.ParseDuration(os.Getenv(LeaseTimeVariable)); err == nil && d > 0 {
		return d
	}
	return lease.Time
}

// LeaseClock is the clock that leases are measured with.
func LeaseClock() time.Time {
	ahead, _ := time.ParseDuration(os.Getenv(ClockSkewVariable)) // zero if unset
	return time.Now().Add(ahead)
}

// Identity names this process in leases. The command is, for example, "quorate run".
func Identity(command string) lease.Holder {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown-host"
	}
	return lease.Holder{Service: command, Host: host, Process: os.Getpid()}
}

func leaseObject(notes kopsstore.Notes, cluster string) lease.Object {
	return kopsstore.Note{Notes: notes, Key: cluster + "/lease.json"}
}

// AcquireLease takes the cluster's lease, and waits until the last holder's calls are visible. The error wraps
// [lease.ErrHeld] if another process has it.
func (p *Provider) AcquireLease(ctx context.Context, cluster desired.Cluster, claim lease.Claim) (*lease.Lease, error) {
	notes, err := p.Notes(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("the lease of %s cannot be read: %w", cluster.Name, err)
	}
	claim.Of, claim.Time, claim.Now = cluster.Name, LeaseTime(), LeaseClock
	held, err := lease.Take(ctx, leaseObject(notes, cluster.Name), claim)
	if err != nil {
		return nil, err
	}
	if err := held.Settle(ctx); err != nil {
		return nil, errors.Join(err, held.Release(ctx))
	}
	return held, nil
}

// leaseHolder describes who holds the cluster's lease; empty if it is free.
func (p *Provider) leaseHolder(ctx context.Context, cluster desired.Cluster) (string, error) {
	notes, err := p.Notes(ctx, cluster)
	if err != nil {
		return "", err
	}
	record, err := lease.Observe(ctx, leaseObject(notes, cluster.Name))
	if err != nil || record.Free {
		return "", err
	}
	return fmt.Sprintf("%s, and was last heard of at %s by its clock", record, record.Renewed.Format(time.RFC3339)), nil
}
