// Package nodes decides what a plan does to the instances of each group: which are replaced, relabeled, removed or held. Start with
// [Compare], and then read [PlanScaleDown] and [Hold].
package nodes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Compare adds to the change of an existing group which of its instances are replaced, and which only get new tags and labels. It
// leaves any other change alone.
func Compare(in diff.Input, change *diff.Change) {
	group, isGroup := change.Want.(topology.AutoScalingGroup)
	isCompared := isGroup && change.Have != nil && group.Ownership != topology.Shared
	if !isCompared || in.Stopped || in.IsFrozen(group) {
		return
	}

	options := findRelabelOptions(in, group)
	change.Old = findOldInstances(in, group, options)
	change.Old = append(change.Old, findExpiredInstances(in, *change, group)...)
	change.Old = append(change.Old, findLeftFromSurge(in, *change)...)
	change.Relabeled = listRelabeled(options.instances, change.Old, in.Rolling[group.Ref()].Held)
	change.OutdatedLabels = listOutdatedLabels(in, group, change.Relabeled)
	change.Fields = slices.Concat(change.Fields, diff.DescribeOldInstances(group, change.Old), relabelChange(group, change.Relabeled))

	classifyTemplate(in, change, group)
	change.RecomputeEffect()
}

// findOldInstances returns the instances of a group that are to be replaced, oldest first. There can be some even if the group
// already launches from the desired template version.
func findOldInstances(in diff.Input, group topology.AutoScalingGroup, options relabelOptions) []diff.OldInstance {
	var old []diff.OldInstance
	for _, instance := range in.Instances {
		why := replacementReason(in, group, instance, options)
		if why == "" || instance.IsGone() {
			continue
		}

		old = append(old, diff.OldInstance{
			Instance:        instance,
			Reason:          why,
			Outdated:        instance.Detached != group.Ref() && options.hasOtherTemplate(group, instance),
			EnlargedVolumes: grownVolumes(in, instance),
		})
	}

	template, _ := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
	for i, instance := range old {
		if group.Mixed.IsZero() && instance.InstanceType != "" && instance.InstanceType != template.InstanceType {
			old[i].NewType = template.InstanceType
		}

		image := in.TemplateVersions[group.LaunchTemplate][instance.TemplateVersion].Content.Image
		if instance.Outdated && image != "" && image != template.Image {
			old[i].NewImage = template.Image
		}
	}

	slices.SortFunc(old, func(a, b diff.OldInstance) int { return compareByAge(a.Instance, b.Instance) })
	return old
}

// replacementReason returns why an instance of the group must be replaced, or "" if it can stay or belongs to another group.
func replacementReason(in diff.Input, group topology.AutoScalingGroup, instance topology.Instance, options relabelOptions) string {
	if instance.Detached == group.Ref() {
		return "detached to be replaced"
	}
	if instance.Group != group.Ref() {
		return ""
	}

	if options.hasOtherTemplate(group, instance) {
		if key := findReservedTagChange(in, group, instance); key != "" {
			return "made from an older template, and the tag " + printable.Line(key) + " is reserved, so it is not changed in place"
		}
		if loss := options.rebootLosses[instance.Template]; loss != "" {
			return "made with other nodeLabels, and if those changed in place, a reboot would lose " + loss
		}
		return "made from an older template"
	}
	if isOutsideGroupZones(group, instance) {
		return "in " + instance.Zone + ", which the group no longer uses"
	}

	_, isSubnetWanted := in.Want.Get(instance.Subnet)
	if instance.Subnet.Kind == topology.KindSubnet && !isSubnetWanted && !in.KeepUnwanted {
		return "in " + instance.Subnet.String() + ", which is removed" // AWS cannot delete a subnet that has instances
	}
	return requestedReason(in, group, instance)
}

// hasOtherTemplate compares an instance with its group by content. A new but identical version replaces nothing, and neither does one
// whose tags and labels the instance can get in place.
func (o relabelOptions) hasOtherTemplate(group topology.AutoScalingGroup, instance topology.Instance) bool {
	_, isRelabelable := o.instances[instance.ID]
	return instance.Template != group.Template && !isRelabelable
}

// requestedReason returns why an instance must be replaced although it matches its group, or "". Karpenter knows none of these reasons.
func requestedReason(in diff.Input, group topology.InstanceGroup, instance topology.Instance) string {
	if why := ageLimitReason(in, in.Rolling[group.Ref()], instance.Launched); why != "" {
		return why
	}
	if len(grownVolumes(in, instance)) > 0 {
		return "launched with smaller etcd volumes"
	}
	if predatesRestore(in, group, instance) {
		return diff.RestoredReason(in.RestoredAt)
	}
	if in.NeedsUpdate[instance.ID] {
		return "marked on its node (kops.k8s.io/needs-update)"
	}
	return in.MarkedLater[instance.ID]
}

// ageLimitReason returns why an instance with this launch time must be replaced under quorate.dev/roll-at or
// quorate.dev/max-instance-age, or "". The text has timestamps instead of ages, so that it does not change from one plan to the
// next.
func ageLimitReason(in diff.Input, limits topology.RollingUpdate, launched time.Time) string {
	if in.Now.IsZero() || launched.IsZero() {
		return ""
	}

	for _, at := range limits.RollAt {
		if !at.After(in.Now) && launched.Before(at) {
			return "launched before " + formatTime(at) + " (quorate.dev/roll-at)"
		}
	}

	if limits.MaxAge > 0 && in.Now.Sub(launched) > limits.MaxAge {
		return fmt.Sprintf("launched on %s, more than %s ago (quorate.dev/max-instance-age)",
			formatTime(launched), printable.Duration(limits.MaxAge))
	}
	return ""
}

// findExpiredInstances returns the instances, other than those in c.Old, that exceed the group's new maxInstanceLifetime.
// Unless Quorate replaces them first, AWS terminates them immediately, without draining.
func findExpiredInstances(in diff.Input, c diff.Change, group topology.AutoScalingGroup) []diff.OldInstance {
	limit := time.Duration(group.MaxInstanceLifetime) * time.Second
	if !c.Has("maxInstanceLifetime") || limit <= 0 || in.Now.IsZero() {
		return nil
	}

	var old []diff.OldInstance
	for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
		if !diff.ContainsInstance(c.Old, instance) && in.Now.Sub(instance.Launched) > limit {
			old = append(old, diff.OldInstance{
				Instance: instance,
				Reason:   "launched longer ago than the new maxInstanceLifetime of " + printable.Duration(limit),
			})
		}
	}
	return old
}

// NoteScheduledRolls adds a note for each future quorate.dev/roll-at time, with the instances that will be replaced then.
func NoteScheduledRolls(in diff.Input, plan *diff.Plan) {
	if in.Now.IsZero() {
		return
	}

	for _, group := range slices.SortedFunc(maps.Keys(in.Rolling), topology.CompareRefs) {
		for _, at := range in.Rolling[group].RollAt {
			ids := listLaunchedBefore(at, group, in.Instances)
			if at.After(in.Now) && len(ids) > 0 {
				plan.AddNote(group, fmt.Sprintf("at %s, quorate.dev/roll-at replaces its older instances, including %s",
					formatTime(at), printable.List(ids)))
			}
		}
	}
}

// listLaunchedBefore returns the sorted IDs of the group's instances that were launched before a time.
func listLaunchedBefore(at time.Time, group topology.Ref, instances []topology.Instance) []string {
	var ids []string
	for _, instance := range instances {
		if instance.Owner() == group && !instance.IsGone() && instance.Launched.Before(at) {
			ids = append(ids, instance.ID)
		}
	}

	slices.Sort(ids)
	return ids
}

// grownVolumes returns the etcd volumes that are, or will be, larger than the file systems that the instance has mounted from
// them. Only a resize by Quorate counts, which records the mounted size in the instance's tag [topology.TagMountedSize].
func grownVolumes(in diff.Input, instance topology.Instance) []topology.Volume {
	if instance.Role != topology.ControlPlane {
		return nil
	}

	var grown []topology.Volume
	for _, want := range topology.EtcdVolumes(in.Want) {
		have, exists := topology.Find[topology.Volume](in.Have, want.Ref())
		if !exists || have.Zone != instance.Zone {
			continue
		}

		mounted, tagged := instance.MountedGiB[want.EtcdCluster+"/"+want.Member]
		willGrow := want.SizeGiB > have.SizeGiB
		hasGrown := tagged && have.SizeGiB > mounted
		if willGrow || hasGrown {
			grown = append(grown, want)
		}
	}
	return grown
}

// predatesRestore reports whether an instance is a worker that has seen data which the last etcd restore has discarded.
func predatesRestore(in diff.Input, group topology.InstanceGroup, instance topology.Instance) bool {
	if group.InstanceRole() != topology.Worker || instance.Launched.IsZero() {
		return false
	}
	return instance.Launched.Before(in.RestoredAt)
}

// compareByAge sorts instances oldest first, and then by ID.
func compareByAge(a, b topology.Instance) int {
	return cmp.Or(a.Launched.Compare(b.Launched), cmp.Compare(a.ID, b.ID))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
