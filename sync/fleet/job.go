package fleet

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/state/leader"
)

// A Job is the input of one reconcile: a copy of what the fleet knew of the cluster when the reconcile began.
type Job struct {
	Cluster desired.Cluster
	Trigger schedule.Reason
	Began   time.Time
	// Commit is the head, or empty if Git has not been read. LastKnownCommit is then the last that the cluster was reconciled at.
	Commit, LastKnownCommit string

	// Skip, if set, is why there are no manifests to plan.
	Skip error
	// Hold is set if Cluster has the last authorized manifests, and not those of Commit.
	Hold authorization.Hold
	// Accepted is the region and state store in the inventory, which a commit that is not allowed to be applied does not change. It is
	// zero for a new cluster.
	Accepted leader.Location

	// IsRemoved is set if the manifests have left the branch. MonitorOnly is then set unless work is in flight, and means that the
	// cluster must not be locked or repaired. WasDeleted is set too if the manifests had asked for a deletion.
	IsRemoved, MonitorOnly, WasDeleted bool

	managed   *managedCluster
	filesHash string
}

// Take returns the job of a turn. isManaged is false if the cluster was dropped while it was queued.
func (f *Fleet) Take(turn Turn) (_ Job, isManaged bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	managed := turn.managed
	entry := f.inventory[managed.want.Name]
	monitorOnly := managed.isRemoved() && !entry.InFlight
	return Job{
		Cluster:         managed.want,
		Trigger:         turn.reason,
		Began:           time.Now(),
		Commit:          f.head.Commit.Hash,
		LastKnownCommit: cmp.Or(f.head.Commit.Hash, entry.Commit),
		Skip:            managed.skipErr,
		Hold:            managed.hold,
		Accepted:        entry.Location,
		IsRemoved:       managed.isRemoved(),
		MonitorOnly:     monitorOnly,
		WasDeleted:      monitorOnly && entry.Deletion,
		managed:         managed,
		filesHash:       managed.filesHash,
	}, f.clusters[managed.want.Name] == managed
}

// Request returns the job as a request to the reconciler, without a source and a lease.
func (j Job) Request() reconcile.Request {
	return reconcile.Request{
		Cluster:       j.Cluster,
		Commit:        j.Commit,
		Skip:          j.Skip,
		Hold:          j.Hold.Reason,
		EtcdCompacted: j.managed.maintenance.compacted,
	}
}

// HasHeadManifests reports whether the job's manifests are those of its commit.
func (j Job) HasHeadManifests() bool { return j.Skip == nil && !j.Hold.Reason.IsSet() }

// Moves reports whether the job's manifests name another region or state store than the last accepted ones.
func (j Job) Moves() bool {
	return j.Skip == nil && j.Accepted.ConfigBase != "" && j.Accepted != leader.LocationOf(j.Cluster)
}

// ListPaths returns the files and folders that a cluster's manifests are read from at the head.
func (f *Fleet) ListPaths(cluster string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()

	managed := f.clusters[cluster]
	if managed == nil {
		return nil
	}
	return append([]string{managed.unit}, f.head.Units[managed.unit].Inputs...)
}
