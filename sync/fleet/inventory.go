package fleet

import (
	"cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/state/leader"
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

// Owner returns the path of the manifests from which a cluster was last accepted, or "" if it never was.
func (f *Fleet) Owner(cluster string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inventory[cluster].Unit
}

// Save writes the inventory to the service's state, and logs a failure.
func (f *Fleet) Save() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.saveInventory()
}

// saveInventory is [Fleet.Save]. The caller must hold f.mu.
func (f *Fleet) saveInventory() {
	if err := f.cfg.Inventory.SaveBatched(&f.mu, func() any { return f.inventory }); err != nil {
		f.cfg.Log.Warn("cannot save the list of clusters", "error", err)
	}
}

// RecordAccepted updates a cluster's inventory entry after a reconcile. An existing entry is replaced only if the manifests were
// allowed to proceed, so that a typo does not lose track of the cluster.
//
// Say that a commit changes the state store from s3://prod to s3://prdo, and is refused. If the entry followed it, the service would
// search s3://prdo for the lease and the settings, find no cluster there, and leave a failed control-plane node unrepaired.
func (f *Fleet) RecordAccepted(job Job, result reconcile.Result) {
	f.mu.Lock()
	defer f.mu.Unlock()

	name := job.Cluster.Name
	entry, listed := f.inventory[name]
	inFlight := result.Status.Operation.InFlight
	hasValidManifests := job.Skip == nil && f.clusters[name] == job.managed
	accepted := result.Mode != "" && !result.Blocker.IsSet() && !result.AppliesPart()
	observed := result.Report.ControlPlane != nil
	isFirstEntry := !listed && (result.Err == nil || observed)

	switch {
	case hasValidManifests && (accepted || isFirstEntry):
		f.inventory[name] = inventoryEntry{
			Location:      leader.LocationOf(job.Cluster),
			Commit:        cmp.Or(job.Hold.Commit, job.Commit),
			Unit:          job.managed.unit,
			DriftSchedule: job.Cluster.Policy.DriftSchedule,
			InFlight:      inFlight,
			Deletion:      job.Cluster.Policy.Deletion && accepted,
			Files:         job.filesHash,
			VerifyBackups: job.Cluster.Policy.VerifyBackups > 0 && !job.Cluster.Policy.Deletion,
		}
		entry.Commit = job.Commit // a new commit alone is not worth a write; it is saved with the next change
		if entry != f.inventory[name] {
			f.saveInventory()
		}
	case listed && observed && entry.InFlight != inFlight:
		entry.InFlight = inFlight
		f.inventory[name] = entry
		f.saveInventory()
	}
}

// FallBackToInventory manages the clusters of the saved inventory as long as no commit has been accepted. They are only checked
// and repaired, and their statuses give cause as the reason. It returns the names of the clusters that it added.
func (f *Fleet) FallBackToInventory(cause error) (added []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.head.Commit.Hash != "" {
		return nil
	}

	skip := condition.Fail(condition.Of(condition.RepositoryUnavailable, "why", cause))
	for name, entry := range f.inventory {
		managed := f.clusters[name]
		if managed == nil {
			managed = &managedCluster{description: description{want: entry.toCluster(), unit: entry.Unit}}
			added = append(added, name)
			f.clusters[name] = managed
			f.scheduleDrift(name, entry.DriftSchedule)
		}
		managed.skipErr = skip
	}
	return added
}

// ProbeTargets returns the managed clusters by name, each with only the region and state store that the inventory has for it. A
// cluster without an entry has only its name if its manifests are invalid, and is otherwise left out until its first reconcile.
func (f *Fleet) ProbeTargets() map[string]desired.Cluster {
	f.mu.Lock()
	defer f.mu.Unlock()
	clusters := map[string]desired.Cluster{}
	for name, managed := range f.clusters {
		if entry, accepted := f.inventory[name]; accepted {
			clusters[name] = entry.Location.ToCluster()
		} else if managed.skipErr != nil {
			clusters[name] = managed.want
		}
	}
	return clusters
}

// IsAcceptedAt reports whether the inventory has the cluster in the same region and state store. So it also works while the merged
// manifests cannot be read.
func (f *Fleet) IsAcceptedAt(cluster desired.Cluster) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inventory[cluster.Name].Location == leader.LocationOf(cluster)
}

// An Entry is a copy of what the inventory has about a cluster.
type Entry struct {
	// Cluster has only the name, the location and the drift schedule.
	Cluster desired.Cluster
	// VerifiesBackups is false if the cluster has not opted in to backup verification.
	VerifiesBackups bool
}

// Inventory returns the entries of the inventory by cluster name.
func (f *Fleet) Inventory() map[string]Entry {
	f.mu.Lock()
	defer f.mu.Unlock()
	entries := map[string]Entry{}
	for name, entry := range f.inventory {
		entries[name] = Entry{Cluster: entry.toCluster(), VerifiesBackups: entry.VerifyBackups}
	}
	return entries
}

// AppliedCommits returns the last accepted commit of each cluster of the inventory, by name.
func (f *Fleet) AppliedCommits() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	commits := map[string]string{}
	for name, entry := range f.inventory {
		commits[name] = entry.Commit
	}
	return commits
}

// LastKnownCommit returns the head or, while Git has not been read, the last commit that the cluster was reconciled at.
func (f *Fleet) LastKnownCommit(cluster string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cmp.Or(f.head.Commit.Hash, f.inventory[cluster].Commit)
}
