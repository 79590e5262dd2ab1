// Package restoring does the I/O that comes before and after a restore of etcd from a backup.
//
// The rules are in apply/restore, and package apply carries a queued restore out. A request goes through these methods of
// [Restorer]:
//
//   - Review chooses the backup of etcd main, and checks the confirmation (review.go).
//   - AddToPlan puts the restore into the plan, and Preflight checks that it can finish (plan.go).
//   - Queue verifies the backups, and adds the restore to the log (queue.go).
//
// Between restores, a [Watcher] notices if etcd's data is replaced without one.
package restoring

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// A Restorer reads backups, etcd and the restore log of a cluster. The log is all that it writes.
type Restorer struct {
	Store    records.Store
	Identity *identity.Checker
	// OpenBackups opens the backup store of an etcd cluster by its URL.
	OpenBackups func(ctx context.Context, url string) (etcdbackup.Store, error)

	// Observe reads the cluster's volumes, groups and instances from AWS, without kops.
	Observe func(context.Context, desired.Cluster) (actual.State, error)
	// CheckChanges asks whether AWS would accept changes, without making them.
	CheckChanges func(context.Context, preflight.Input) (preflight.Findings, error)
	// ControlPlane observes the control plane. It is nil if that is not possible.
	ControlPlane func(context.Context, desired.Cluster, topology.Bindings, actual.Nodes) (health.ControlPlane, error)
	// CanProbeEtcd is set if there is a client certificate for etcd.
	CanProbeEtcd bool

	Now func() time.Time
}

// Last reads the cluster's newest restore. It returns the zero value if there has been none.
func (r Restorer) Last(ctx context.Context, cluster desired.Cluster) (restore.Restore, error) {
	log, err := r.Store.LoadRestores(ctx, cluster)
	if err != nil {
		return restore.Restore{}, fmt.Errorf("read the restore log: %w", err)
	}
	return log.Last(), nil
}

// Save records the progress of a restore, so that a later reconcile can continue it.
func (r Restorer) Save(ctx context.Context, cluster desired.Cluster, record restore.Restore) error {
	return r.Store.UpdateRestores(ctx, cluster, func(log *restore.Log) error { return log.Advance(record) })
}

// Cancel cancels the restore with the given confirmation ID if it is still queued, or was never recorded. Otherwise the error wraps
// [restore.ErrAlreadyStarted].
func (r Restorer) Cancel(ctx context.Context, cluster desired.Cluster, confirmation string) error {
	return r.Save(ctx, cluster, restore.Restore{Confirmation: confirmation, Phase: restore.Canceled})
}
