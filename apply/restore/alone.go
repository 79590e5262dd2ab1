package restore

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// A WaitingPlan is a plan that waits for a window, a freeze or the order of environments. A restore does not wait for those, so its
// work is separated from the rest of the plan.
type WaitingPlan struct {
	Plan       diff.Plan
	Want, Have topology.Topology
	// Approved are the rolling update settings of the last manifests that were allowed to proceed.
	Approved map[topology.Ref]topology.RollingUpdate
	// GivesUpLost is set if the plan recreates lost resources under a confirmation of their own.
	GivesUpLost bool
	// HasImage reports whether the AMI in a group's present launch template still exists.
	HasImage func(topology.AutoScalingGroup) bool
}

// CanRunAlone reports whether the requested restore needs none of the plan's other changes. One into other zones does need them.
func (r Restore) CanRunAlone(waiting WaitingPlan) bool {
	if r.Request == "" {
		return false
	}

	for name, want := range r.Groups {
		have, exists := findGroup(waiting.Have, name)
		if !exists || !slices.Equal(have.Zones, want.Zones) || !waiting.HasImage(have) {
			return false
		}
	}

	needed := FindNeededResources(waiting.Want)
	return !slices.ContainsFunc(waiting.Plan.Changes, func(change diff.Change) bool {
		return change.Effect == diff.Create && needed[change.Ref]
	})
}

// AsFound returns the restore with the volumes, the group sizes and the etcd versions that the cluster has now. Only what is lost
// still comes from the manifests.
func (r Restore) AsFound(have topology.Topology, configBase string) Restore {
	r.Volumes = slices.Clone(r.Volumes)
	for i, want := range r.Volumes {
		if volume, exists := topology.Find[topology.Volume](have, want.Ref()); exists {
			r.Volumes[i] = volume
		}
	}

	r.Groups = maps.Clone(r.Groups)
	for name, group := range r.Groups {
		found, _ := findGroup(have, name)
		group.Min = cmp.Or(found.Min, group.Min)
		r.Groups[name] = group
	}

	r.Backups = slices.Clone(r.Backups)
	for i, backup := range r.Backups {
		if version := FindEtcdVersion(have, configBase, backup.Store); version != "" {
			r.Backups[i].EtcdVersion = version
		}
	}
	return r
}

// ListCleanup returns the changes of a plan that complete a finished restore: volumes for the members that did not join, and the
// replacement of older workers. If there are any, it also returns the growth of worker groups, which must not wait for them.
func (r Restore) ListCleanup(waiting WaitingPlan) []diff.Change {
	if r.Phase != Finished || waiting.Plan.IsTeardown() {
		return nil
	}

	var cleanup diff.Plan
	for _, change := range waiting.Plan.Changes {
		// A volume that was lost after the restore has been given up by a confirmation of its own.
		i := slices.IndexFunc(r.Volumes, func(volume topology.Volume) bool { return volume.Ref() == change.Ref })
		if change.Effect == diff.Create && i >= 0 && !waiting.GivesUpLost {
			change.Want = r.Volumes[i]
			cleanup.Changes = append(cleanup.Changes, change)
			continue
		}

		reduced := change.AddedCapacity()
		if waiting.mayReplaceWorkers(change) {
			reduced = change.AfterRestore(r.Started)
		}
		if len(reduced.Fields) > 0 {
			cleanup.Changes = append(cleanup.Changes, reduced)
		}
	}

	if cleanup.OnlyAddsCapacity() {
		return nil
	}
	return cleanup.Changes
}

// mayReplaceWorkers reports whether the instances of the changed group can be replaced without the manifests that wait.
func (w WaitingPlan) mayReplaceWorkers(change diff.Change) bool {
	group, _ := change.Have.(topology.AutoScalingGroup)
	settings, isApproved := w.Approved[change.Ref]
	canLaunch := change.IsNodePool() || w.HasImage(group)
	return isApproved && !settings.Held && canLaunch
}

func findGroup(resources topology.Topology, name string) (topology.AutoScalingGroup, bool) {
	return topology.Find[topology.AutoScalingGroup](resources, topology.AutoScalingGroup{Name: name}.Ref())
}
