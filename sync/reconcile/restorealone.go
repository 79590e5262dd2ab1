package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// isPartOfRestore reports whether the plan was allowed together with the restore in progress. That may need it to start the
// control plane again, so a window that closes must not stop it.
func (p Planned) isPartOfRestore() bool {
	last := p.LastRestore()
	return last.InProgress() && !p.restore.requested && last.Manifests == p.specDigest
}

// restoresAlone reports whether a restore runs while the plan waits for a window, a freeze or the order of environments.
func (r Result) restoresAlone() bool {
	waits := isGated(r.Decision) && r.Decision.Overridable
	return waits && r.Planned.LastRestore().InProgress() && !r.Planned.Plan.IsTeardown()
}

// CanRestoreAlone reports whether the plan requests a restore that needs none of its other changes, as one into other zones does.
func (p Planned) CanRestoreAlone() bool {
	if p.restore.next.Request == "" {
		return false
	}

	for name, want := range p.restore.next.Groups {
		have, exists := topology.Find[topology.AutoScalingGroup](p.State.Topology, topology.AutoScalingGroup{Name: name}.Ref())
		if !exists || !slices.Equal(have.Zones, want.Zones) || !p.hasUsableImage(have) {
			return false
		}
	}

	needed := map[topology.Ref]bool{}
	addDependencies(p.Cluster.Topology, listRestoredResources(p.Cluster.Topology), needed)
	return !slices.ContainsFunc(p.Plan.Changes, func(c diff.Change) bool { return c.Effect == diff.Create && needed[c.Ref] })
}

// hasUsableImage reports whether the AMI in the group's present launch template still exists.
func (p Planned) hasUsableImage(group topology.AutoScalingGroup) bool {
	images := imagePinner{state: p.State}
	return images.amiExists(images.templateAMI(desired.ImageRequest{Template: group.LaunchTemplate}))
}

// separateRestore lets the requested restore start while the rest of the plan waits, if the control plane can start again as it
// is. Otherwise the restore waits too, and the decision says so.
func (p Planner) separateRestore(ctx context.Context, result *Result) error {
	alone := result.Planned
	alone.Cluster.Topology = alone.State.Topology
	alone.restore.next = result.Planned.restoreAsFound()

	canFinish := result.Planned.CanRestoreAlone()
	if canFinish && len(result.Planned.Overridden) == 0 {
		found, err := p.preflightRestore(ctx, alone)
		if err != nil {
			return fmt.Errorf("check the restore without the rest of the plan: %w", err)
		}
		canFinish = len(found.Problems) == 0
	}
	if !canFinish {
		result.Decision.Reason = result.Decision.Reason.Prefix("the restore needs the whole plan: ")
		return nil
	}

	result.Planned.restore.next = alone.restore.next
	result.Planned.restore.alone = true
	return nil
}

// restoreAsFound returns the requested restore with the volumes, the group sizes and the etcd versions that the cluster has now.
// Only what is lost comes from the manifests.
func (p Planned) restoreAsFound() restore.Restore {
	have := p.State.Topology
	next := p.restore.next

	next.Volumes = slices.Clone(next.Volumes)
	for i, want := range next.Volumes {
		if volume, exists := topology.Find[topology.Volume](have, want.Ref()); exists {
			next.Volumes[i] = volume
		}
	}

	next.Groups = maps.Clone(next.Groups)
	for name, group := range next.Groups {
		found, _ := topology.Find[topology.AutoScalingGroup](have, topology.AutoScalingGroup{Name: name}.Ref())
		group.Min = cmp.Or(found.Min, group.Min)
		next.Groups[name] = group
	}

	next.Backups = slices.Clone(next.Backups)
	for i, backup := range next.Backups {
		next.Backups[i].EtcdVersion = cmp.Or(wantedEtcdVersion(have, p.Cluster, backup.Etcd), backup.EtcdVersion)
	}
	return next
}

// reduceToRestoreCleanup replaces a plan that has to wait by what the last restore has left to do, if anything. The new plan
// starts from what AWS has, and uses the rolling update settings that were last accepted.
func (r *Result) reduceToRestoreCleanup() {
	planned := &r.Planned
	changes := planned.listRestoreCleanup()
	if len(changes) == 0 {
		return
	}

	planned.Cluster.Topology = planned.State.Topology
	for _, c := range changes {
		planned.Cluster.Topology = planned.Cluster.Topology.Swap(c.Ref, c.Want)
	}
	planned.Cluster.Rolling = planned.accepted.Rolling

	planned.Plan = diff.Plan{
		Cluster: planned.Plan.Cluster,
		Region:  planned.Plan.Region,
		Changes: changes,
	}
	planned.Steps = order.Steps(planned.Plan, planned.orderedBy)
	planned.Rollout = describeRollout(*planned)

	r.postponed = r.Decision.Reason.Prefix("only the restore goes ahead: ")
	r.Decision = nil
}

// listRestoreCleanup returns the changes that complete a restore: volumes for the members that did not join, and the replacement
// of older workers. If there are any, it also returns the growth of worker groups, which must not wait for them.
func (p Planned) listRestoreCleanup() (changes []diff.Change) {
	last := p.LastRestore()
	hasHalt := p.Halted() || len(p.endedHalts) > 0 // only the whole plan can end it
	if last.Phase != restore.Finished || p.Plan.IsTeardown() || hasHalt {
		return nil
	}

	for _, change := range p.Plan.Changes {
		// A volume that was lost after the restore has been given up by a confirmation of its own.
		volume := slices.IndexFunc(last.Volumes, func(v topology.Volume) bool { return v.Ref() == change.Ref })
		if change.Effect == diff.Create && volume >= 0 && len(p.Identity.GivenUp) == 0 {
			change.Want = last.Volumes[volume]
			changes = append(changes, change)
			continue
		}

		group, _ := change.Have.(topology.AutoScalingGroup)
		settings, isAccepted := p.accepted.Rolling[change.Ref]
		reduced := change.AddedCapacity()
		canLaunch := change.IsNodePool() || p.hasUsableImage(group)
		if isAccepted && !settings.Held && canLaunch {
			reduced = change.AfterRestore(last.Started)
		}
		if len(reduced.Fields) > 0 {
			changes = append(changes, reduced)
		}
	}

	if (diff.Plan{Changes: changes}).OnlyAddsCapacity() {
		return nil
	}
	return changes
}
