package fleet

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// A Roster has the clusters to manage at a head.
type Roster struct {
	Head branch.Head
	// Names are sorted.
	Names []string
	// Removed has the clusters whose manifests the head has removed.
	Removed []desired.Cluster

	clusters map[string]description
}

// Next returns the roster for a new head. It changes nothing.
func (f *Fleet) Next(update branch.Update) Roster {
	f.mu.Lock()
	defer f.mu.Unlock()

	// Valid manifests describe their clusters. The clusters that an invalid unit may describe are not planned, and keep their last
	// accepted settings.
	all := map[string]description{}
	for _, path := range slices.Sorted(maps.Keys(update.Units)) {
		unit := update.Units[path]
		if len(unit.Errors()) == 0 {
			for _, c := range unit.Clusters {
				all[c.Name] = description{want: c, unit: path}
			}
			continue
		}

		skip := condition.Fail(condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(unit.Errors())))
		for name, entry := range f.inventory {
			if _, taken := all[name]; !taken && mayDescribe(update.Units, path, name, entry) {
				all[name] = description{want: entry.toCluster(), unit: path, skipErr: skip}
			}
		}

		// A start without an inventory may have lost it. Such a cluster cannot be found in AWS, but must not drop out of the status.
		// One that appears later is new, and its unknown health is no reason for an alarm.
		for _, name := range unit.Names {
			_, isListed := f.inventory[name]
			_, isCopy := unit.Duplicates[name] // it may be another shard's
			mayRun := (f.head.Units == nil && len(f.inventory) == 0) || f.clusters[name] != nil
			if _, taken := all[name]; !taken && !isListed && !isCopy && mayRun {
				all[name] = description{want: desired.Cluster{Name: name}, unit: path, skipErr: skip}
			}
		}
	}

	// A cluster whose manifests were removed stays, unless it was deleted first.
	for name, entry := range f.inventory {
		_, isDescribed := all[name]
		isBusy := f.clusters[name] != nil && f.clusters[name].isBusy
		if !isDescribed && (!entry.Deletion || entry.InFlight || isBusy) {
			all[name] = description{want: entry.toCluster(), unit: entry.Unit, skipErr: errManifestGone}
		}
	}

	// A held cluster gets its last authorized manifests. One that has none is only checked and repaired, where the inventory has it.
	for name, hold := range update.Holds {
		held := all[name]
		paused := held.want.Policy.Paused
		held.want, held.hold = hold.Cluster, hold

		if hold.Cluster.Name == "" {
			held.want = f.inventory[name].toCluster()
			held.want.Name, held.want.Policy.Paused = name, paused
			held.skipErr = condition.Fail(hold.Reason)
		}
		all[name] = held
	}

	return Roster{Head: update.Head, Names: slices.Sorted(maps.Keys(all)), Removed: f.listRemoved(update, all), clusters: all}
}

// mayDescribe reports whether the invalid unit at path may hold the manifests of a cluster of the inventory.
func mayDescribe(units map[string]manifests.Unit, path, cluster string, entry inventoryEntry) bool {
	invalid := units[path]
	previous := units[entry.Unit]
	movedHere := slices.Contains(invalid.Names, cluster) && !slices.Contains(previous.Names, cluster)
	mayHaveMovedHere := len(invalid.Names) == 0 && previous.Hash == "" // no name is readable here, and the previous unit is gone
	return entry.Unit == path || movedHere || mayHaveMovedHere
}

// listRemoved returns the clusters whose manifests a head has removed. next has the clusters to manage from now on. The caller must
// hold f.mu.
func (f *Fleet) listRemoved(update branch.Update, next map[string]description) (removed []desired.Cluster) {
	before := manifests.Clusters(update.Before.Units)
	for name, managed := range f.clusters {
		if _, wasDescribed := before[name]; !wasDescribed {
			before[name] = managed.want // its manifests were invalid, or could not be read
		}
	}

	current := manifests.Clusters(update.Units)
	oldPaths := manifests.Paths(update.Before.Units)
	isInvalid := func(path string) bool { return len(update.Units[path].Errors()) > 0 }
	for name, cluster := range before {
		if _, isDescribed := current[name]; isDescribed {
			continue
		}
		if kept, isKept := next[name]; isKept && !kept.isRemoved() {
			continue
		}
		if slices.ContainsFunc(oldPaths[name], isInvalid) {
			continue // invalid manifests may still describe the cluster
		}
		removed = append(removed, cluster)
	}
	return removed
}

// ListForPromotion returns all clusters of the head, as the evaluator of quorate.yaml needs them.
func (r Roster) ListForPromotion() (clusters []promotion.Cluster) {
	for name, described := range r.clusters {
		want := described.want

		// Later environments must not take the old manifests of a held cluster for a test of the head's.
		if described.hold.Reason.IsSet() {
			path := cmp.Or(want.File, manifests.Clusters(r.Head.Units)[name].File)
			clusters = append(clusters, promotion.Cluster{Name: name, Path: path, ReadError: "its manifests are not known to have their approvals"})
		} else if described.skipErr == nil {
			clusters = append(clusters, promotion.Cluster{
				Name:          name,
				Path:          want.File,
				Digest:        want.SpecDigest,
				UnsizedDigest: want.UnsizedDigest,
				Sizes:         want.WorkerSizes(),
				ImageUses:     want.ImageUses(),
			})
		}
	}

	for path, unit := range r.Head.Units {
		if len(unit.Errors()) > 0 {
			clusters = append(clusters, branch.DescribeInvalidUnit(path, unit))
		}
	}
	return append(clusters, r.Head.Unmanaged...)
}

// Installed is the result of [Fleet.Install].
type Installed struct {
	// Members has the managed clusters by name.
	Members map[string]Member
	// Changed names those whose manifests are new or have changed, and Dropped the clusters that are no longer managed.
	Changed, Dropped []string
}

// A Member describes a managed cluster at a new head.
type Member struct {
	// Unit is the path of the cluster's manifests, and File the one with its Cluster document.
	Unit, File string
	// IsSkipped is set if the cluster has no manifests to plan, and IsRemoved if that is because they no longer exist.
	IsSkipped, IsRemoved bool
	// IsUnfinished is set unless the inventory shows that these manifests were applied to the end.
	IsUnfinished bool
}

// Install replaces the managed clusters. A running reconcile finishes with the manifests that it started with. Call [Fleet.Save] once
// the other parts of the service have forgotten the dropped clusters.
func (f *Fleet) Install(next Roster) Installed {
	f.mu.Lock()
	defer f.mu.Unlock()

	installed := Installed{Members: map[string]Member{}}
	for name, described := range next.clusters {
		managed, isKnown := f.clusters[name]
		if !isKnown {
			managed = &managedCluster{}
			f.clusters[name] = managed
		}

		filesHash := next.Head.Units[described.unit].Hash
		filesChanged := managed.unit != described.unit || f.head.Units[described.unit].Hash != filesHash
		validityChanged := (managed.skipErr == nil) != (described.skipErr == nil)
		if !isKnown || filesChanged || validityChanged || !managed.hold.Equal(described.hold) {
			installed.Changed = append(installed.Changed, name)
		}

		managed.description, managed.filesHash = described, filesHash
		f.scheduleDrift(name, described.want.Policy.DriftSchedule)

		entry := f.inventory[name]
		installed.Members[name] = Member{
			Unit:         described.unit,
			File:         described.want.File,
			IsSkipped:    described.skipErr != nil,
			IsRemoved:    described.isRemoved(),
			IsUnfinished: entry.Files != filesHash || entry.InFlight,
		}
	}

	for name := range f.clusters {
		if _, isKept := next.clusters[name]; !isKept {
			f.drop(name)
			installed.Dropped = append(installed.Dropped, name)
		}
	}
	maps.DeleteFunc(f.inventory, func(name string, _ inventoryEntry) bool { return f.clusters[name] == nil })

	f.head = next.Head
	return installed
}

// Release drops the cluster of a job whose manifests were removed, unless they have been restored since. It returns the head and the
// names of the clusters that remain. Call [Fleet.Save] as after [Fleet.Install].
func (f *Fleet) Release(job Job) (remaining Roster, isReleased bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	name := job.Cluster.Name
	if f.clusters[name] != job.managed || !job.managed.isRemoved() {
		return Roster{}, false
	}

	f.drop(name)
	delete(f.inventory, name)
	return Roster{Head: f.head, Names: slices.Sorted(maps.Keys(f.clusters))}, true
}
