package sync

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/reconcile"
)

// document is one JSON value of the service's state.
type document interface {
	Load(value any) error
	Save(value any) error
}

// An inventoryEntry says where a cluster of the ref was last accepted. With it the cluster is still checked and repaired
// when Git cannot be read or its manifests are invalid.
type inventoryEntry struct {
	leader.Location
	// Commit is the last that was accepted, and Unit the path of the cluster's manifests.
	Commit        string `json:"commit"`
	Unit          string `json:"unit"`
	DriftSchedule string `json:"driftSchedule,omitempty"`
}

// clusterAt has only what is needed to find the cluster's lease and its last accepted settings.
func clusterAt(l leader.Location) desired.Cluster {
	return desired.Cluster{Name: l.Cluster, Region: l.Region, ConfigBase: l.ConfigBase}
}

func (e inventoryEntry) cluster() desired.Cluster {
	c := clusterAt(e.Location)
	c.Policy.DriftSchedule = e.DriftSchedule
	return c
}

func (s *controller) loadInventory() {
	if err := s.cfg.Inventory.Load(&s.inventory); err != nil {
		s.cfg.Log.Error("cannot read the list of clusters; none is repaired without valid manifests", "error", err)
	}
}

// saveInventory needs the lock.
func (s *controller) saveInventory() {
	if err := s.cfg.Inventory.Save(s.inventory); err != nil {
		s.cfg.Log.Warn("cannot save the list of clusters", "error", err)
	}
}

// recordAccepted moves a cluster's entry only with manifests that may proceed, so that a typo in a location loses nothing.
func (s *controller) recordAccepted(m *member, t task, r reconcile.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, listed := s.inventory[t.cluster.Name]
	accepted := r.Mode != "" && r.Hold.Code == ""
	if t.skip == nil && s.clusters[t.cluster.Name] == m && (accepted || !listed && (r.Err == nil || r.HealthKnown())) {
		s.inventory[t.cluster.Name] = inventoryEntry{locationOf(t.cluster), t.commit, m.unit, t.cluster.Policy.DriftSchedule}
		s.saveInventory()
	}
}

// withoutRepository installs the clusters of the inventory, unless a commit was read, and returns their names.
func (s *controller) withoutRepository(why error) (added []string) {
	s.mu.Lock()
	if s.head.Hash != "" {
		s.mu.Unlock()
		return nil
	}
	skip := condition.Fail(condition.Of(condition.RepositoryUnavailable, "why", why))
	for name, entry := range s.inventory {
		m := s.clusters[name]
		if m == nil {
			m, added = &member{want: entry.cluster(), unit: entry.Unit}, append(added, name)
			s.clusters[name] = m
			s.scheduleDrift(name, entry.DriftSchedule)
		}
		m.skip = skip
	}
	s.mu.Unlock()
	if len(added) > 0 {
		s.cfg.OnHead(gitrepo.Commit{}, nil, added)
	}
	return added
}

// members are the clusters that a commit asks for, and those that its invalid manifests may describe. The latter are not
// planned, and keep their last accepted settings. It needs the lock.
func (s *controller) members(units map[string]manifests.Unit) map[string]member {
	all := map[string]member{}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		u := units[path]
		if len(u.Errors()) == 0 {
			for _, c := range u.Clusters {
				all[c.Name] = member{want: c, unit: path}
			}
			continue
		}
		skip := condition.Fail(condition.Of(condition.ManifestInvalid, "why", desired.Brief(u.Errors())))
		for name, entry := range s.inventory {
			described := entry.Unit == path || slices.Contains(u.Names, name)
			if _, taken := all[name]; !taken && (described || len(u.Names) == 0 && units[entry.Unit].Hash == "") {
				all[name] = member{want: entry.cluster(), unit: path, skip: skip}
			}
		}
	}
	return all
}
