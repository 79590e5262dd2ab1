// Package fleet knows which clusters the service manages, and when each is reconciled.
//
// A [Fleet] has a private lock, and hands out copies. It calls nothing above it:
//
//   - A poll turns a new head into a [Roster] with [Fleet.Next], and installs that (roster.go).
//   - Whoever has a reason to reconcile a cluster queues it. Once a worker is free, [Fleet.Turns] yields a [Turn] (turns.go).
//   - A reconcile takes its [Job] (job.go), and hands back its result, from which the next one is scheduled (reschedule.go).
//
// Only the inventory outlives a restart (inventory.go).
package fleet

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/queue"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/state"
)

// Config holds the dependencies of a [Fleet].
type Config struct {
	// Inventory stores the list of managed clusters.
	Inventory *state.Document
	Schedule  *schedule.Schedule
	// Parallel is how many clusters are reconciled at once.
	Parallel int
	Log      *slog.Logger
}

// A Fleet holds the managed clusters, and the head that they were read from. It is safe for concurrent use.
type Fleet struct {
	cfg   Config
	queue *queue.Queue
	turns chan Turn
	// busy counts the clusters whose reconcile is queued or running.
	busy sync.WaitGroup

	mu        sync.Mutex
	head      branch.Head
	clusters  map[string]*managedCluster // by name
	inventory map[string]inventoryEntry  // by name
}

// New returns a fleet that has read its inventory, and manages no cluster yet.
func New(cfg Config) *Fleet {
	f := &Fleet{
		cfg:       cfg,
		queue:     queue.New(cfg.Parallel),
		turns:     make(chan Turn),
		clusters:  map[string]*managedCluster{},
		inventory: map[string]inventoryEntry{},
	}
	state.Load(cfg.Inventory, &f.inventory)
	return f
}

// A description is what a head says about one cluster.
type description struct {
	want desired.Cluster
	// unit is the path of the cluster's manifests.
	unit string
	// skipErr, if set, is why the cluster has no valid manifests. want then has only its location and drift schedule.
	skipErr error
	// hold is set if the head's manifests are not authorized. want then has the last that were.
	hold authorization.Hold
}

// errManifestGone is the skipErr of a cluster whose manifests were removed. Work that has begun, such as the replacement of a
// node, is finished. After that the cluster is only monitored, because an operator may be changing it with kops.
var errManifestGone = condition.Fail(condition.Of(condition.ManifestGone))

func (d description) isRemoved() bool { return errors.Is(d.skipErr, errManifestGone) }

// A managedCluster is the fleet's state for one cluster.
type managedCluster struct {
	description
	// filesHash is the hash of the cluster's manifests.
	filesHash string

	// isBusy is set while a reconcile is queued or running.
	isBusy bool
	// queued is the reconcile that waits, and started one that got a worker immediately, until its goroutine runs. Each may be zero.
	queued, started request
	// retryPriority is the priority of the next retry.
	retryPriority queue.Priority

	// maintenance is not guarded by Fleet.mu. Only the running reconcile uses it.
	maintenance maintenanceState
}

// Commit returns the hash of the commit being applied, or "" until one has been read.
func (f *Fleet) Commit() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.head.Commit.Hash
}

// Clusters returns the managed clusters by name.
func (f *Fleet) Clusters() map[string]desired.Cluster {
	f.mu.Lock()
	defer f.mu.Unlock()

	clusters := map[string]desired.Cluster{}
	for name, managed := range f.clusters {
		clusters[name] = managed.want
	}
	return clusters
}

// IsManaged reports whether the fleet has a cluster of that name.
func (f *Fleet) IsManaged(cluster string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.clusters[cluster] != nil
}

// FindUnreportedProblem returns a condition for the errors that are in the status of no cluster: those in the rules, and in the
// manifests of clusters that are not managed yet. It is zero if there are none.
func (f *Fleet) FindUnreportedProblem() condition.Condition {
	f.mu.Lock()
	defer f.mu.Unlock()

	if why := f.head.Rules.InvalidReason(); why.IsSet() {
		return why
	}
	if why := f.head.RulesHold; why.Who.IsPerson() {
		return why
	}

	hasCluster := map[string]bool{}
	for _, managed := range f.clusters {
		hasCluster[managed.unit] = true
	}

	var problems []desired.Problem
	for _, path := range slices.Sorted(maps.Keys(f.head.Units)) {
		if !hasCluster[path] {
			problems = append(problems, f.head.Units[path].Errors()...)
		}
	}
	if len(problems) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(problems))
}

// drop stops managing a cluster, and cancels its retries and drift checks. The caller must hold f.mu.
func (f *Fleet) drop(name string) {
	delete(f.clusters, name)
	f.cfg.Schedule.CancelRetry(name)
	f.cfg.Schedule.ResetUnreachable(name)
	f.scheduleDrift(name, "")
}

// scheduleDrift sets a cluster's own cron schedule for drift checks. If cron is empty or invalid, the cluster is checked together
// with all others.
func (f *Fleet) scheduleDrift(cluster, cron string) {
	if err := f.cfg.Schedule.SetDriftSchedule(cluster, cron); err != nil {
		f.cfg.Log.Error("the cluster's drift schedule is invalid; using the service's schedule", "cluster", cluster, "error", err)
	}
}
