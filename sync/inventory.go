package sync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/reconcile"
)

// document is one JSON value of the service's state. [state.Document] implements it.
type document interface {
	Load(value any) error
	SaveBatched(lock sync.Locker, get func() any) error
}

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

// clusterAt returns a cluster with only the fields that are needed to find its lock and its saved settings in the state store.
func clusterAt(l leader.Location) desired.Cluster {
	return desired.Cluster{Name: l.Cluster, Region: l.Region, ConfigBase: l.ConfigBase}
}

// toCluster returns a cluster with only the entry's location and drift schedule.
func (e inventoryEntry) toCluster() desired.Cluster {
	c := clusterAt(e.Location)
	c.Policy.DriftSchedule = e.DriftSchedule
	return c
}

// loadInventory reads the saved list of managed clusters, and logs a failure.
func (s *controller) loadInventory() {
	if err := s.cfg.Inventory.Load(&s.inventory); err != nil {
		s.cfg.Log.Error("cannot read the list of clusters; none is repaired without valid manifests", "error", err)
	}
}

// ownerUnit returns the path of the manifests from which a cluster was last accepted, or "" if it never was.
func (s *controller) ownerUnit(cluster string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inventory[cluster].Unit
}

// saveInventory writes the inventory to the service's state, and logs a failure. The caller must hold s.mu.
func (s *controller) saveInventory() {
	if err := s.cfg.Inventory.SaveBatched(&s.mu, func() any { return s.inventory }); err != nil {
		s.cfg.Log.Warn("cannot save the list of clusters", "error", err)
	}
}

// recordAccepted updates a cluster's inventory entry after a reconcile. An existing entry is replaced only if the manifests were
// allowed to proceed, so that a typo in the region or state store does not lose track of the cluster.
func (s *controller) recordAccepted(m *managedCluster, t task, r reconcile.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := t.cluster.Name
	entry, listed := s.inventory[name]
	hasValidManifests := t.skipErr == nil && s.clusters[name] == m
	accepted := r.Mode != "" && r.Hold.Code == ""
	observed := r.Report.ControlPlane != nil
	isFirstEntry := !listed && (r.Err == nil || observed)
	switch {
	case hasValidManifests && (accepted || isFirstEntry):
		s.inventory[name] = inventoryEntry{
			Location:      locationOf(t.cluster),
			Commit:        t.commit,
			Unit:          m.unit,
			DriftSchedule: t.cluster.Policy.DriftSchedule,
			InFlight:      r.Status.Operation.InFlight,
			Deletion:      t.cluster.Policy.Deletion && accepted,
			Files:         t.filesHash,
			VerifyBackups: t.cluster.Policy.VerifyBackups > 0 && !t.cluster.Policy.Deletion,
		}
		entry.Commit = t.commit // a new commit alone is not worth a write; it is saved with the next change
		if entry != s.inventory[name] {
			s.saveInventory()
		}
	case listed && observed && entry.InFlight != r.Status.Operation.InFlight:
		entry.InFlight = r.Status.Operation.InFlight
		s.inventory[name] = entry
		s.saveInventory()
	}
}

// fallBackToInventory manages the clusters of the saved inventory as long as no commit has been accepted. They are only checked
// and repaired, and their statuses give cause as the reason. It returns the names of the clusters that it added.
func (s *controller) fallBackToInventory(cause error) (added []string) {
	s.mu.Lock()
	if s.head.Hash != "" {
		s.mu.Unlock()
		return nil
	}
	skip := condition.Fail(condition.Of(condition.RepositoryUnavailable, "why", cause))
	for name, entry := range s.inventory {
		m := s.clusters[name]
		if m == nil {
			m = &managedCluster{want: entry.toCluster(), unit: entry.Unit}
			added = append(added, name)
			s.clusters[name] = m
			s.scheduleDrift(name, entry.DriftSchedule)
		}
		m.skipErr = skip
	}
	s.mu.Unlock()
	if len(added) > 0 {
		s.cfg.OnHead(gitrepo.Commit{}, nil, added)
	}
	return added
}

// clustersToManage returns the clusters that the units, each a folder or file of manifests, describe, by name. It adds the
// inventory's clusters that an invalid unit may describe, and those whose manifests were removed. The added ones are not
// planned, and keep their last accepted settings. The caller must hold s.mu.
func (s *controller) clustersToManage(units map[string]manifests.Unit) map[string]managedCluster {
	all := map[string]managedCluster{}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		u := units[path]
		if len(u.Errors()) == 0 {
			for _, c := range u.Clusters {
				all[c.Name] = managedCluster{want: c, unit: path}
			}
			continue
		}
		skip := condition.Fail(condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(u.Errors())))
		for name, entry := range s.inventory {
			if _, taken := all[name]; !taken && mayDescribe(units, path, name, entry) {
				all[name] = managedCluster{want: entry.toCluster(), unit: path, skipErr: skip}
			}
		}
	}
	s.addRemoved(all)
	return all
}

// mayDescribe reports whether the invalid unit at path may hold the manifests of a cluster of the inventory.
func mayDescribe(units map[string]manifests.Unit, path, cluster string, entry inventoryEntry) bool {
	invalid, previous := units[path], units[entry.Unit]
	movedHere := slices.Contains(invalid.Names, cluster) && !slices.Contains(previous.Names, cluster)
	mayHaveMovedHere := len(invalid.Names) == 0 && previous.Hash == "" // no name is readable here, and the previous unit is gone
	return entry.Unit == path || movedHere || mayHaveMovedHere
}

// addRemoved adds to all the clusters whose manifests were removed, unless they were deleted first. The caller must hold s.mu.
func (s *controller) addRemoved(all map[string]managedCluster) {
	for name, entry := range s.inventory {
		if _, described := all[name]; described {
			continue
		}
		running := s.clusters[name] != nil && s.clusters[name].running
		if !entry.Deletion || entry.InFlight || running {
			all[name] = managedCluster{want: entry.toCluster(), unit: entry.Unit, skipErr: errManifestGone}
		}
	}
}

// errManifestGone is the skipErr of a cluster whose manifests were removed. Work that has begun, such as the replacement of a
// node, is finished. After that the cluster is only monitored, because an operator may be changing it with kops.
var errManifestGone = condition.Fail(condition.Of(condition.ManifestGone))

// releaseRemoved forgets a cluster, unless its manifests were restored.
func (s *controller) releaseRemoved(ctx context.Context, m *managedCluster) {
	s.mu.Lock()
	name := m.want.Name
	stillRemoved := errors.Is(m.skipErr, errManifestGone) && s.clusters[name] == m
	if !stillRemoved {
		s.mu.Unlock()
		return
	}
	delete(s.clusters, name)
	delete(s.inventory, name)
	s.forgetCluster(name)
	s.saveInventory()
	head := s.head
	units := s.units
	names := slices.Sorted(maps.Keys(s.clusters))
	s.mu.Unlock()
	s.cfg.OnHead(head, units, names)
	s.postRollUp(ctx)
}

// forgetCluster cancels the retries and drift checks of a cluster that is no longer managed, and calls OnRemoved.
func (s *controller) forgetCluster(name string) {
	s.cfg.Schedule.CancelRetry(name)
	s.scheduleDrift(name, "")
	s.cfg.OnRemoved(name)
}
