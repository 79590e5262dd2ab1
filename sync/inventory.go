package sync

import (
	"cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/backups"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/reconcile"
)

// An inventoryEntry is one cluster in the inventory, the saved list of managed clusters. It has the region and state store of the
// cluster's last accepted manifests, meaning the last that the service was allowed to apply. It lets the service check and repair
// the cluster while Git is down or the cluster's manifests are invalid.
type inventoryEntry struct {
	leader.Location
	// Commit is the last accepted commit, and Unit is the path of the cluster's manifests.
	Commit        string `json:"commit"`
	Unit          string `json:"unit"`
	DriftSchedule string `json:"driftSchedule,omitempty"`
	// InFlight is set if the last reconcile left a change or a repair unfinished.
	InFlight bool `json:"inFlight,omitempty"`
	// Deletion is set if the manifests asked for the cluster to be deleted.
	Deletion bool `json:"deletion,omitempty"`
	// Files is the hash of the cluster's manifest files at Commit.
	Files string `json:"filesHash,omitempty"`
	// VerifyBackups is false for a cluster that has not opted in to backup verification, which saves reading its settings. If it
	// is true, the accepted settings decide.
	VerifyBackups bool `json:"verifyBackups,omitempty"`
}

// toCluster returns a cluster with only the entry's location and drift schedule.
func (e inventoryEntry) toCluster() desired.Cluster {
	c := e.ToCluster()
	c.Policy.DriftSchedule = e.DriftSchedule
	return c
}

// ownerUnit returns the path of the manifests from which a cluster was last accepted, or "" if it never was.
func (set *clusterSet) ownerUnit(cluster string) string {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.inventory[cluster].Unit
}

// saveInventory writes the inventory to the service's state, and logs a failure. The caller must hold set.mu.
func (set *clusterSet) saveInventory() {
	if err := set.saved.SaveBatched(&set.mu, func() any { return set.inventory }); err != nil {
		set.log.Warn("cannot save the list of clusters", "error", err)
	}
}

// recordAccepted updates a cluster's inventory entry after a reconcile. An existing entry is replaced only if the manifests were
// allowed to proceed, so that a typo does not lose track of the cluster.
//
// Say that a commit changes the state store from s3://prod to s3://prdo, and is refused. If the entry followed it, the service would
// search s3://prdo for the lease and the settings, find no cluster there, and leave a failed control-plane node unrepaired.
func (set *clusterSet) recordAccepted(managed *managedCluster, t task, result reconcile.Result) {
	set.mu.Lock()
	defer set.mu.Unlock()

	name := t.cluster.Name
	entry, listed := set.inventory[name]
	inFlight := result.Status.Operation.InFlight
	hasValidManifests := t.skipErr == nil && set.clusters[name] == managed
	accepted := result.Mode != "" && !result.Blocker.IsSet()
	observed := result.Report.ControlPlane != nil
	isFirstEntry := !listed && (result.Err == nil || observed)

	switch {
	case hasValidManifests && (accepted || isFirstEntry):
		set.inventory[name] = inventoryEntry{
			Location:      leader.LocationOf(t.cluster),
			Commit:        cmp.Or(t.hold.Commit, t.commit),
			Unit:          managed.unit,
			DriftSchedule: t.cluster.Policy.DriftSchedule,
			InFlight:      inFlight,
			Deletion:      t.cluster.Policy.Deletion && accepted,
			Files:         t.filesHash,
			VerifyBackups: t.cluster.Policy.VerifyBackups > 0 && !t.cluster.Policy.Deletion,
		}
		entry.Commit = t.commit // a new commit alone is not worth a write; it is saved with the next change
		if entry != set.inventory[name] {
			set.saveInventory()
		}
	case listed && observed && entry.InFlight != inFlight:
		entry.InFlight = inFlight
		set.inventory[name] = entry
		set.saveInventory()
	}
}

// fallBackToInventory manages the clusters of the saved inventory as long as no commit has been accepted. They are only checked
// and repaired, and their statuses give cause as the reason. It returns the names of the clusters that it added.
func (set *clusterSet) fallBackToInventory(cause error) (added []string) {
	set.mu.Lock()
	if set.head.Hash != "" {
		set.mu.Unlock()
		return nil
	}

	skip := condition.Fail(condition.Of(condition.RepositoryUnavailable, "why", cause))
	for name, entry := range set.inventory {
		managed := set.clusters[name]
		if managed == nil {
			managed = &managedCluster{want: entry.toCluster(), unit: entry.Unit}
			added = append(added, name)
			set.clusters[name] = managed
			set.scheduleDrift(name, entry.DriftSchedule)
		}
		managed.skipErr = skip
	}
	set.mu.Unlock()

	if len(added) > 0 {
		set.subscriber.onHead(gitrepo.Commit{}, nil, added)
	}
	return added
}

// probeTargets returns the managed clusters by name, each with only the region and state store that the controller has saved for
// it. A cluster without a saved entry has only its name if its manifests are invalid, and is otherwise left out until its first reconcile.
func (set *clusterSet) probeTargets() map[string]desired.Cluster {
	set.mu.Lock()
	defer set.mu.Unlock()
	clusters := map[string]desired.Cluster{}
	for name, managed := range set.clusters {
		if entry, accepted := set.inventory[name]; accepted {
			clusters[name] = entry.Location.ToCluster()
		} else if managed.skipErr != nil {
			clusters[name] = managed.want
		}
	}
	return clusters
}

// isAcceptedAt reports whether the inventory has the cluster in the same region and state store.
func (set *clusterSet) isAcceptedAt(cluster desired.Cluster) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.inventory[cluster.Name].Location == leader.LocationOf(cluster)
}

// BackupTargets returns the clusters of the inventory by name, and the hash of the commit being applied.
func (c *controller) BackupTargets() (map[string]backups.Target, string) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	targets := map[string]backups.Target{}
	for name, entry := range c.set.inventory {
		targets[name] = backups.Target{Cluster: entry.toCluster(), Verify: entry.VerifyBackups}
	}
	return targets, c.set.head.Hash
}
