package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
)

// LeaseTimeVariable names the environment variable that shortens all leases of a process, as a Go duration. A lease is an
// expiring lock, such as the one that lets only one process change a cluster. It is for simulated regions, whose reads lag less
// than those of AWS.
const LeaseTimeVariable = "QUORATE_LEASE_TIME"

// ClockSkewVariable names the environment variable that shifts [LeaseClock] by a Go duration. Tests use it to show that clock
// skew does no harm.
const ClockSkewVariable = "QUORATE_CLOCK_AHEAD"

// LeaseTime returns how long a lease lasts without renewal.
func LeaseTime() time.Duration {
	duration, _ := time.ParseDuration(os.Getenv(LeaseTimeVariable)) // zero if unset
	if duration <= 0 {
		return lease.DefaultDuration
	}
	return duration
}

// LeaseClock returns the current time for measuring leases.
func LeaseClock() time.Time {
	ahead, _ := time.ParseDuration(os.Getenv(ClockSkewVariable)) // zero if unset
	return time.Now().Add(ahead)
}

// Identity returns the holder identity that this process writes into leases. The command is, for example, "quorate run".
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

// AcquireLease takes the cluster's lease, and waits until the previous holder's changes are visible in AWS. The error wraps
// [lease.ErrHeld] if another process has the lease.
func (a *Accounts) AcquireLease(ctx context.Context, cluster desired.Cluster, claim lease.Claim) (*lease.Lease, error) {
	notes, err := a.Notes(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("the lease of %s cannot be read: %w", cluster.Name, err)
	}

	claim.Subject = cluster.Name
	claim.Duration = LeaseTime()
	claim.Now = LeaseClock
	held, err := lease.Acquire(ctx, leaseObject(notes, cluster.Name), claim)
	if err != nil {
		return nil, err
	}

	if err := held.WaitForPreviousWrites(ctx); err != nil {
		releaseErr := held.Release(ctx)
		return nil, errors.Join(err, releaseErr)
	}
	return held, nil
}

// isRenewed reports whether the holder of a lease has renewed it recently, and so seems to be running. It compares the clocks of
// two hosts, so use it only for display.
func isRenewed(record lease.Record) bool {
	const gracePeriod = 30 * time.Second
	duration := time.Duration(record.Seconds * float64(time.Second))
	maxAge := max(3*duration, gracePeriod)
	return !record.Released && time.Since(record.Renewed) < maxAge
}

// leaseHolder describes the holder of the cluster's lease. It returns the zero value if the lease is free or has expired.
func (a *Accounts) leaseHolder(ctx context.Context, cluster desired.Cluster) (reconcile.Holder, error) {
	notes, err := a.Notes(ctx, cluster)
	if err != nil {
		return reconcile.Holder{}, err
	}

	record, err := lease.Observe(ctx, leaseObject(notes, cluster.Name))
	if err != nil {
		return reconcile.Holder{}, err
	}
	if !isRenewed(record) {
		return reconcile.Holder{}, nil
	}

	text := fmt.Sprintf("%s, and renewed it at %s", record, record.Renewed.Format(time.RFC3339))
	return reconcile.Holder{Text: text, ByCommand: record.Parent == ""}, nil
}

// findService reads the status that a service has stored for the cluster. Its field Service is brought up to date from the leader's
// lease, because a service that has died cannot report that.
func (a *Accounts) findService(ctx context.Context, cluster desired.Cluster) (status.Stored, error) {
	store, err := a.ClusterStore(ctx, cluster)
	if err != nil {
		return status.Stored{}, err
	}

	stored, found, err := state.Get[status.Stored](ctx, store, status.StoredFileName)
	if err != nil {
		return status.Stored{}, fmt.Errorf("read the status that the service has stored: %w", err)
	}
	if !found || stored.Status.Service.State == status.ServiceNone {
		stored.Status.Service.State = status.ServiceNone
		return stored, nil
	}

	record, err := leader.Observe(ctx, a.OpenLocation, leader.LocationOf(cluster), stored.Service)
	if err != nil {
		return status.Stored{}, fmt.Errorf("read the lease of the service's leader: %w", err)
	}

	stored.Status.Service = withLeader(stored.Status.Service, record)
	return stored, nil
}

// withLeader returns the service with the state and the host that its leader's lease shows.
func withLeader(service status.Service, record lease.Record) status.Service {
	service.Host = cmp.Or(record.Holder.Host, service.Host) // the lease may have been deleted
	service.State = status.ServiceRunning
	if !isRenewed(record) {
		service.State = status.ServiceStopped
		service.LastSeen = record.Renewed
	}
	return service
}

// OpenLocation opens Quorate's folder in a state store.
func (a *Accounts) OpenLocation(ctx context.Context, at leader.Location) (kopsstore.Notes, error) {
	return a.Notes(ctx, at.ToCluster())
}

// clients holds the AWS clients and the current lease of one cluster.
type clients struct {
	*accountClients
	// lease is the lock on the cluster that the running reconcile holds. It is nil before the first reconcile.
	lease atomic.Pointer[lease.Lease]
	// secretsDigest is that of the last plan; see [keyWatcher].
	secretsDigest atomic.Pointer[string]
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
