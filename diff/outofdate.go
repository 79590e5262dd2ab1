package diff

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// An OldInstance is an instance that is to be replaced.
type OldInstance struct {
	topology.Instance
	// Reason is the reason for the replacement, worded to follow "it was", such as "made from an older template".
	Reason string
	// Surplus is set if the instance is terminated without a replacement.
	Surplus bool
	// Outdated is set if the instance was launched from another template than its group's desired one. It is not set for an
	// instance that is merely too old, or that has been detached from its group to make AWS launch a replacement.
	Outdated bool
	// LeftFromSurge is set if the instance is up to date, and only goes so that a raised group returns to its size.
	LeftFromSurge bool
	// NewType is the instance type of the replacement. It is empty if that is the same, or up to a mixed instances policy.
	NewType string
	// EnlargedVolumes lists the instance's etcd volumes that were or will be enlarged, in their desired state. Only the replacement
	// instance can use the new size.
	EnlargedVolumes []topology.Volume
}

// IsSurge reports whether the instance runs beyond the size of its group, so that no other is launched for it.
func (o OldInstance) IsSurge() bool { return o.LeftFromSurge || !o.Detached.IsZero() }

// ContainsInstance reports whether old contains the instance.
func ContainsInstance(old []OldInstance, instance topology.Instance) bool {
	return slices.ContainsFunc(old, func(o OldInstance) bool { return o.ID == instance.ID })
}

// InstancesField is the path of the pseudo-field that lists the instances of a group that are to be replaced.
const InstancesField = "instances"

// findOldInstances returns the instances of a group that are to be replaced, oldest first. There can be some even if the group
// already launches from the desired template version.
func (p Policy) findOldInstances(group topology.AutoScalingGroup, instances []topology.Instance) []OldInstance {
	var old []OldInstance
	for _, instance := range instances {
		why := p.replacementReason(group, instance)
		if why == "" || instance.IsGone() {
			continue
		}

		old = append(old, OldInstance{
			Instance:        instance,
			Reason:          why,
			Outdated:        instance.Detached != group.Ref() && p.hasOtherTemplate(group, instance),
			EnlargedVolumes: p.grownVolumes(instance),
		})
	}

	template, _ := topology.Find[topology.LaunchTemplate](p.want, group.LaunchTemplate)
	for i, instance := range old {
		if group.Mixed.IsZero() && instance.InstanceType != "" && instance.InstanceType != template.InstanceType {
			old[i].NewType = template.InstanceType
		}
	}

	slices.SortFunc(old, func(a, b OldInstance) int { return compareByAge(a.Instance, b.Instance) })
	return old
}

// replacementReason returns why an instance of the group must be replaced, or "" if it can stay or belongs to another group.
func (p Policy) replacementReason(group topology.AutoScalingGroup, instance topology.Instance) string {
	if instance.Detached == group.Ref() {
		return "detached to be replaced"
	}
	if instance.Group != group.Ref() {
		return ""
	}
	return p.outdatedReason(group, instance)
}

// outdatedReason returns why an instance cannot stay in the group, or "".
func (p Policy) outdatedReason(group topology.AutoScalingGroup, instance topology.Instance) string {
	if p.hasOtherTemplate(group, instance) {
		if key := p.findReservedTagChange(group, instance); key != "" {
			return "made from an older template, and the tag " + printable.Line(key) + " is reserved, so it is not changed in place"
		}
		if loss := p.rebootLosses[instance.Template]; loss != "" {
			return "made with other nodeLabels, and if those changed in place, a reboot would lose " + loss
		}
		return "made from an older template"
	}
	if isOutsideGroupZones(group, instance) {
		return "in " + instance.Zone + ", which the group no longer uses"
	}

	_, isSubnetWanted := p.want.Get(instance.Subnet)
	if instance.Subnet.Kind == topology.KindSubnet && !isSubnetWanted && !p.KeepUnwanted {
		return "in " + instance.Subnet.String() + ", which is removed" // AWS cannot delete a subnet that has instances
	}
	return p.requestedReason(group, instance)
}

// hasOtherTemplate compares an instance with its group by content. A new but identical version replaces nothing, and neither does one
// whose tags and labels the instance can get in place.
func (p Policy) hasOtherTemplate(group topology.AutoScalingGroup, instance topology.Instance) bool {
	_, isRelabelable := p.relabelable[instance.ID]
	return instance.Template != group.Template && !isRelabelable
}

// requestedReason returns why an instance must be replaced although it matches its group, or "". Karpenter knows none of these reasons.
func (p Policy) requestedReason(group topology.InstanceGroup, instance topology.Instance) string {
	if why := p.ageLimitReason(p.Rolling[group.Ref()], instance.Launched); why != "" {
		return why
	}
	if len(p.grownVolumes(instance)) > 0 {
		return volumeGrownReason
	}
	if p.predatesRestore(group, instance) {
		return restoredReason(p.RestoredAt)
	}
	if p.NeedsUpdate[instance.ID] {
		return "marked on its node (kops.k8s.io/needs-update)"
	}
	return p.markedByAddon[instance.ID]
}

// ageLimitReason returns why an instance with this launch time must be replaced under quorate.dev/roll-at or
// quorate.dev/max-instance-age, or "". The text has timestamps instead of ages, so that it does not change from one plan to the
// next.
func (p Policy) ageLimitReason(limits topology.RollingUpdate, launched time.Time) string {
	if p.Now.IsZero() || launched.IsZero() {
		return ""
	}

	for _, at := range limits.RollAt {
		if !at.After(p.Now) && launched.Before(at) {
			return "launched before " + formatTime(at) + " (quorate.dev/roll-at)"
		}
	}

	if limits.MaxAge > 0 && p.Now.Sub(launched) > limits.MaxAge {
		return fmt.Sprintf("launched on %s, more than %s ago (quorate.dev/max-instance-age)",
			formatTime(launched), printable.Duration(limits.MaxAge))
	}
	return ""
}

// findExpiredInstances returns the instances, other than those in c.Old, that exceed the group's new maxInstanceLifetime.
// Unless Quorate replaces them first, AWS terminates them immediately, without draining.
func (p Policy) findExpiredInstances(c Change, instances []topology.Instance) []OldInstance {
	group, ok := c.Want.(topology.AutoScalingGroup)
	if !ok || !c.Has("maxInstanceLifetime") {
		return nil
	}

	limit := time.Duration(group.MaxInstanceLifetime) * time.Second
	var old []OldInstance
	for _, instance := range topology.ActiveInstances(group.Ref(), instances) {
		if !ContainsInstance(c.Old, instance) && p.exceedsLifetime(group, instance) {
			old = append(old, OldInstance{
				Instance: instance,
				Reason:   "launched longer ago than the new maxInstanceLifetime of " + printable.Duration(limit),
			})
		}
	}
	return old
}

func (p Policy) exceedsLifetime(group topology.AutoScalingGroup, instance topology.Instance) bool {
	limit := time.Duration(group.MaxInstanceLifetime) * time.Second
	return limit > 0 && !p.Now.IsZero() && p.Now.Sub(instance.Launched) > limit
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// oldInstancesChange returns the pseudo-field change that lists the IDs of the old instances, grouped by replacement reason.
func oldInstancesChange(group topology.InstanceGroup, old []OldInstance) []FieldChange {
	if len(old) == 0 {
		return nil
	}

	ids := map[string][]string{}
	for _, instance := range old {
		ids[instance.Reason] = append(ids[instance.Reason], instance.ID)
	}

	var have []string
	for _, why := range slices.Sorted(maps.Keys(ids)) {
		slices.Sort(ids[why])
		have = append(have, strings.Join(ids[why], ", ")+" "+why)
	}

	want := "new ones, as Karpenter needs them"
	if scalingGroup, ok := group.(topology.AutoScalingGroup); ok {
		want = "all made from template " + scalingGroup.Template
	}
	return []FieldChange{{Path: InstancesField, Effect: Roll, Have: strings.Join(have, "; "), Want: want}}
}

// noteScheduledRolls adds a note for each future quorate.dev/roll-at time, with the instances that will be replaced then.
func (p Policy) noteScheduledRolls(plan *Plan, instances []topology.Instance) {
	if p.Now.IsZero() {
		return
	}

	for _, group := range slices.SortedFunc(maps.Keys(p.Rolling), topology.CompareRefs) {
		for _, at := range p.Rolling[group].RollAt {
			ids := listLaunchedBefore(at, group, instances)
			if at.After(p.Now) && len(ids) > 0 {
				plan.addNote(group, fmt.Sprintf("at %s, quorate.dev/roll-at replaces its older instances, including %s",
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
