package sync

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reporting"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
)

// A clusterSet holds the managed clusters, and the commit that they were read from. Only the inventory outlives a restart.
type clusterSet struct {
	saved      *state.Document
	schedule   *schedule.Schedule
	log        *slog.Logger
	subscriber subscriber

	mu        sync.Mutex
	head      gitrepo.Commit
	units     map[string]manifests.Unit  // by path
	clusters  map[string]*managedCluster // by name
	inventory map[string]inventoryEntry  // by name
}

// loadClusterSet reads the saved list of managed clusters.
func loadClusterSet(cfg controllerConfig) *clusterSet {
	set := &clusterSet{
		saved:      cfg.Inventory,
		schedule:   cfg.Schedule,
		log:        cfg.Log,
		subscriber: cfg.Subscriber,
		clusters:   map[string]*managedCluster{},
		inventory:  map[string]inventoryEntry{},
	}
	state.Load(set.saved, &set.inventory)
	return set
}

// A managedCluster is the controller's state for one cluster.
type managedCluster struct {
	want desired.Cluster
	// unit is the path of the cluster's manifests, and filesHash is their hash.
	unit      string
	filesHash string
	// skipErr, if set, is why the cluster has no valid manifests. want then has only its location and drift schedule.
	skipErr error
	// hold is set if the head's manifests are not authorised. want then has the last that were.
	hold authorization.Hold

	// running is set while a reconcile is queued or running.
	running bool
	// queuedReason and queuedPriority describe the queued reconcile. queuedReason is empty if there is none.
	queuedReason   schedule.Reason
	queuedPriority queue.Priority
	// startedReason and startedPriority describe a reconcile that got a worker immediately, until its goroutine runs.
	startedReason   schedule.Reason
	startedPriority queue.Priority
	// retryPriority is the priority of the next retry.
	retryPriority queue.Priority

	// The remaining fields are not guarded by clusterSet.mu. Only the running reconcile uses them.

	// forecast has the growth of each etcd database, and etcdCompacted its size after the last compaction. postponed is why the
	// last reconcile put off etcd maintenance.
	forecast      etcdForecast
	etcdCompacted map[string]int64
	postponed     condition.Condition

	// statuses belongs to the reporter, which has its own lock. That is taken after clusterSet.mu.
	statuses reporting.Cluster
}

// priorityFor returns the priority of a retry or a drift check of the cluster. The caller must hold clusterSet.mu.
func (m *managedCluster) priorityFor(reason schedule.Reason) queue.Priority {
	if reason == schedule.Drift {
		return max(m.retryPriority, queue.Check)
	}
	return m.retryPriority
}

// queueReconcile merges a request for a reconcile with the queued one, if any. The caller must hold clusterSet.mu.
func (m *managedCluster) queueReconcile(reason schedule.Reason, priority queue.Priority) {
	if m.queuedReason == "" || priority < m.queuedPriority {
		m.queuedPriority = priority
	}

	// Neither a retry nor a drift check reports a new commit as pending, so they do not replace a stronger reason.
	queuedIsWeakest := m.queuedReason == "" || m.queuedReason == schedule.Retry
	if queuedIsWeakest || isFromGit(reason) {
		m.queuedReason = reason
	}
}

// takeNextReconcile removes and returns the reconcile that already has a worker, or else the queued one. The reason is empty if
// there is neither. The caller must hold clusterSet.mu.
func (m *managedCluster) takeNextReconcile() (schedule.Reason, queue.Priority) {
	if reason := m.startedReason; reason != "" {
		m.startedReason = ""
		return reason, m.startedPriority
	}

	reason := m.queuedReason
	m.queuedReason = ""
	return reason, m.queuedPriority
}

// clustersToManage returns the clusters that the units describe, by name. A unit is a folder or file of manifests. It adds the
// inventory's clusters that an invalid unit may describe, and those whose manifests were removed. The added ones are not
// planned, and keep their last accepted settings. The caller must hold set.mu.
func (set *clusterSet) clustersToManage(units map[string]manifests.Unit) map[string]managedCluster {
	all := map[string]managedCluster{}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		unit := units[path]
		if len(unit.Errors()) == 0 {
			for _, c := range unit.Clusters {
				all[c.Name] = managedCluster{want: c, unit: path}
			}
			continue
		}

		skip := condition.Fail(condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(unit.Errors())))
		for name, entry := range set.inventory {
			if _, taken := all[name]; !taken && mayDescribe(units, path, name, entry) {
				all[name] = managedCluster{want: entry.toCluster(), unit: path, skipErr: skip}
			}
		}

		// A start without an inventory may have lost it. Such a cluster cannot be found in AWS, but must not drop out of the status.
		// One that appears later is new, and its unknown health is no reason for an alarm.
		for _, name := range unit.Names {
			_, isListed := set.inventory[name]
			_, isCopy := unit.Duplicates[name] // it may be another shard's
			mayRun := (set.units == nil && len(set.inventory) == 0) || set.clusters[name] != nil
			if _, taken := all[name]; !taken && !isListed && !isCopy && mayRun {
				all[name] = managedCluster{want: desired.Cluster{Name: name}, unit: path, skipErr: skip}
			}
		}
	}

	set.addRemoved(all)
	return all
}

// mayDescribe reports whether the invalid unit at path may hold the manifests of a cluster of the inventory.
func mayDescribe(units map[string]manifests.Unit, path, cluster string, entry inventoryEntry) bool {
	invalid := units[path]
	previous := units[entry.Unit]
	movedHere := slices.Contains(invalid.Names, cluster) && !slices.Contains(previous.Names, cluster)
	mayHaveMovedHere := len(invalid.Names) == 0 && previous.Hash == "" // no name is readable here, and the previous unit is gone
	return entry.Unit == path || movedHere || mayHaveMovedHere
}

// addRemoved adds to all the clusters whose manifests were removed, unless they were deleted first. The caller must hold set.mu.
func (set *clusterSet) addRemoved(all map[string]managedCluster) {
	for name, entry := range set.inventory {
		if _, described := all[name]; described {
			continue
		}
		running := set.clusters[name] != nil && set.clusters[name].running
		if !entry.Deletion || entry.InFlight || running {
			all[name] = managedCluster{want: entry.toCluster(), unit: entry.Unit, skipErr: errManifestGone}
		}
	}
}

// errManifestGone is the skipErr of a cluster whose manifests were removed. Work that has begun, such as the replacement of a
// node, is finished. After that the cluster is only monitored, because an operator may be changing it with kops.
var errManifestGone = condition.Fail(condition.Of(condition.ManifestGone))

// releaseRemoved forgets a cluster, unless its manifests were restored.
func (set *clusterSet) releaseRemoved(managed *managedCluster) {
	set.mu.Lock()
	name := managed.want.Name
	stillRemoved := errors.Is(managed.skipErr, errManifestGone) && set.clusters[name] == managed
	if !stillRemoved {
		set.mu.Unlock()
		return
	}

	delete(set.clusters, name)
	delete(set.inventory, name)
	set.forgetCluster(name)
	set.saveInventory()

	head := set.head
	units := set.units
	names := slices.Sorted(maps.Keys(set.clusters))
	set.mu.Unlock()

	set.subscriber.onHead(head, units, names)
}

// forgetCluster cancels the retries and drift checks of a cluster that is no longer managed, and tells the subscriber.
func (set *clusterSet) forgetCluster(name string) {
	set.schedule.CancelRetry(name)
	set.schedule.ResetUnreachable(name)
	set.scheduleDrift(name, "")
	set.subscriber.onRemoved(name)
}

// replaceClusters replaces the set of managed clusters, and returns the names of those whose manifests are new or changed. A
// running reconcile finishes with the manifests that it started with, and another follows it. The caller must hold set.mu.
func (set *clusterSet) replaceClusters(units map[string]manifests.Unit, members map[string]managedCluster) []string {
	var changed []string
	clusters := map[string]*managedCluster{}
	for name, next := range members {
		managed, known := set.clusters[name]
		if !known {
			managed = &managedCluster{}
		}

		filesChanged := managed.unit != next.unit || set.units[next.unit].Hash != units[next.unit].Hash
		validityChanged := (managed.skipErr == nil) != (next.skipErr == nil)
		if !known || filesChanged || validityChanged || !managed.hold.Equal(next.hold) {
			changed = append(changed, name)
		}

		managed.want = next.want
		managed.unit = next.unit
		managed.skipErr = next.skipErr
		managed.hold = next.hold
		managed.filesHash = units[next.unit].Hash
		clusters[name] = managed
		set.scheduleDrift(name, managed.want.Policy.DriftSchedule)
	}

	for name := range set.clusters {
		if clusters[name] == nil {
			set.forgetCluster(name)
		}
	}
	set.clusters = clusters

	maps.DeleteFunc(set.inventory, func(name string, _ inventoryEntry) bool { return clusters[name] == nil })
	set.saveInventory()
	return changed
}

// scheduleDrift sets a cluster's own cron schedule for drift checks. If cron is empty or invalid, the cluster is checked together
// with all others.
func (set *clusterSet) scheduleDrift(cluster, cron string) {
	if err := set.schedule.SetDriftSchedule(cluster, cron); err != nil {
		set.log.Error("the cluster's drift schedule is invalid; using the service's schedule", "cluster", cluster, "error", err)
	}
}

func (set *clusterSet) isManaged(cluster string) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.clusters[cluster] != nil
}

// headHash returns the hash of the commit being applied, or "" if the controller has not read one yet.
func (set *clusterSet) headHash() string {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.head.Hash
}

// lastKnownCommit returns the head or, while Git has not been read, the last commit that the cluster was reconciled at.
func (set *clusterSet) lastKnownCommit(cluster string) string {
	set.mu.Lock()
	defer set.mu.Unlock()
	return cmp.Or(set.head.Hash, set.inventory[cluster].Commit)
}

// describeMembers returns the clusters for [reporting.Reporter.SetHead]. changed names those that a new head queues, and before and
// now are its previous and its own rules. The caller must hold set.mu.
func (set *clusterSet) describeMembers(changed []string, before, now promotion.Rulebook) map[string]reporting.Member {
	members := map[string]reporting.Member{}
	for name, managed := range set.clusters {
		entry := set.inventory[name]
		members[name] = reporting.Member{
			Cluster:      &managed.statuses,
			Unit:         managed.unit,
			Invalid:      managed.skipErr != nil,
			Removed:      errors.Is(managed.skipErr, errManifestGone),
			Changed:      slices.Contains(changed, name),
			RulesChanged: rulesChangedFor(managed.want.File, before, now),
			Unfinished:   entry.Files != managed.filesHash || entry.InFlight,
		}
	}
	return members
}

// rulesChangedFor reports whether two versions of the rules differ for the manifest at path. A change from or to invalid rules
// affects every manifest, because invalid rules block every cluster.
func rulesChangedFor(path string, before, now promotion.Rulebook) bool {
	if before.Text == now.Text {
		return false
	}
	if len(before.Problems) > 0 || len(now.Problems) > 0 {
		return true
	}
	return !before.Rules.EqualForPath(path, now.Rules)
}

// Clusters returns the managed clusters by name, and the hash of the commit being applied. The hash is empty until the
// controller has read a commit.
func (c *controller) Clusters() (clusters map[string]desired.Cluster, commit string) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	clusters = map[string]desired.Cluster{}
	for name, m := range c.set.clusters {
		clusters[name] = m.want
	}
	return clusters, c.set.head.Hash
}
