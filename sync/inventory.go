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

// document is one JSON value of the service's state.
type document interface {
	Load(value any) error
	SaveBatched(lock sync.Locker, get func() any) error
}

// An inventoryEntry says where a cluster of the ref was last accepted. With it the cluster is still checked and repaired
// when Git cannot be read or its manifests are invalid.
type inventoryEntry struct {
	leader.Location
	// Commit is the last that was accepted, and Unit the path of the cluster's manifests.
	Commit        string `json:"commit"`
	Unit          string `json:"unit"`
	DriftSchedule string `json:"driftSchedule,omitempty"`
	// InFlight says that the last reconcile left something unfinished.
	InFlight bool `json:"inFlight,omitempty"`
	// Files is the hash of the unit at Commit.
	Files string `json:"filesHash,omitempty"`
	// VerifyBackups saves the requests for clusters that have not opted in. The accepted settings decide for the others.
	VerifyBackups bool `json:"verifyBackups,omitempty"`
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

// ownerUnit is the path of the manifests from which a cluster was last accepted; empty if it never was.
func (s *controller) ownerUnit(cluster string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inventory[cluster].Unit
}

// saveInventory needs the lock.
func (s *controller) saveInventory() {
	if err := s.cfg.Inventory.SaveBatched(&s.mu, func() any { return s.inventory }); err != nil {
		s.cfg.Log.Warn("cannot save the list of clusters", "error", err)
	}
}

// recordAccepted moves a cluster's entry only with manifests that may proceed, so that a typo in a location loses nothing.
func (s *controller) recordAccepted(m *member, t task, r reconcile.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry, listed := s.inventory[t.cluster.Name]
	accepted := r.Mode != "" && r.Hold.Code == ""
	if t.skip == nil && s.clusters[t.cluster.Name] == m && (accepted || !listed && (r.Err == nil || r.Report.Status != nil)) {
		s.inventory[t.cluster.Name] = inventoryEntry{locationOf(t.cluster), t.commit, m.unit, t.cluster.Policy.DriftSchedule, r.Status.Operation.InFlight, t.files, t.cluster.Policy.VerifyBackups > 0 && !t.cluster.Policy.Deletion}
		if entry.Commit = t.commit; entry != s.inventory[t.cluster.Name] { // a commit that leaves the cluster alone is saved with the next change
			s.saveInventory()
		}
	} else if listed && r.Report.Status != nil && entry.InFlight != r.Status.Operation.InFlight {
		entry.InFlight = r.Status.Operation.InFlight
		s.inventory[t.cluster.Name] = entry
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
			m = &member{want: entry.cluster(), unit: entry.Unit}
			added = append(added, name)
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
			described := entry.Unit == path || slices.Contains(u.Names, name) && !slices.Contains(units[entry.Unit].Names, name)
			if _, taken := all[name]; !taken && (described || len(u.Names) == 0 && units[entry.Unit].Hash == "") {
				all[name] = member{want: entry.cluster(), unit: path, skip: skip}
			}
		}
	}
	s.addRemoved(all)
	return all
}

// addRemoved adds the clusters whose manifests were removed in the middle of a change. It needs the lock.
func (s *controller) addRemoved(all map[string]member) {
	for name, entry := range s.inventory {
		_, described := all[name]
		running := s.clusters[name] != nil && s.clusters[name].running
		if !described && s.movedTo(name) == "" && (entry.InFlight || running) && (s.cfg.Own == nil || s.cfg.Own(name)) {
			all[name] = member{want: entry.cluster(), unit: entry.Unit, skip: errManifestGone}
		}
	}
}

// errManifestGone is why a cluster whose manifests were removed is reconciled until its in-flight work is at a safe point.
var errManifestGone = condition.Fail(condition.Of(condition.ManifestGone))

// maxUnobserved is how many reconciles may fail to observe such a cluster before Quorate gives it up.
const maxUnobserved = 5

// releaseRemoved stops managing a cluster without manifests once it is at a safe point.
func (s *controller) releaseRemoved(ctx context.Context, m *member, r reconcile.Result) {
	if r.Report.Status == nil {
		m.unobserved++
	}
	s.mu.Lock()
	name := m.want.Name
	if !errors.Is(m.skip, errManifestGone) || s.clusters[name] != m || r.Status.Operation.InFlight || r.Report.Status == nil && m.unobserved < maxUnobserved {
		s.mu.Unlock()
		return
	}
	delete(s.clusters, name)
	delete(s.inventory, name)
	s.forget(name)
	s.saveInventory()
	head := s.head
	units := s.units
	names := slices.Sorted(maps.Keys(s.clusters))
	s.mu.Unlock()
	s.cfg.OnHead(head, units, names)
	s.postRollUp(ctx)
}

// forget ends the schedule and the metrics of a cluster that is no longer managed.
func (s *controller) forget(name string) {
	s.cfg.Schedule.Settles(name)
	s.scheduleDrift(name, "")
	s.cfg.OnRemoved(name)
}
