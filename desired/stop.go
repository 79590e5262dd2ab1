package desired

import (
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

// AllowDowntime is the annotation that must be "true" before a cluster can be stopped, that is, have its control plane scaled to
// zero.
const AllowDowntime = annotationPrefix + allowDowntime

func isScaledToZero(g kopsspec.InstanceGroup) bool {
	return intOrDefault(g.Spec.MinSize, 1) == 0 && intOrDefault(g.Spec.MaxSize, 1) == 0
}

// isStopped reports whether every control-plane group is scaled to zero. stopRule checks the other conditions of a stop.
func (m manifest) isStopped() bool {
	groups := m.controlPlaneGroups()
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g kopsspec.InstanceGroup) bool { return !isScaledToZero(g) })
}

// allowsDowntime reports whether g is a control-plane group with quorate.dev/allow-downtime on itself or on the Cluster.
func (m manifest) allowsDowntime(g kopsspec.InstanceGroup) bool {
	if g.Role() != kopsspec.ControlPlane {
		return false
	}
	return m.Metadata.Annotations[AllowDowntime] == "true" || g.Metadata.Annotations[AllowDowntime] == "true"
}

// findGroupWithoutAllowDowntime returns the first control-plane group to which quorate.dev/allow-downtime does not apply.
func (m manifest) findGroupWithoutAllowDowntime() (kopsspec.InstanceGroup, bool) {
	for _, group := range m.controlPlaneGroups() {
		if !m.allowsDowntime(group) {
			return group, true
		}
	}
	return kopsspec.InstanceGroup{}, false
}

// stopRule checks a cluster whose control plane is scaled to zero. It needs quorate.dev/allow-downtime, and its worker and API
// server groups must have minSize 0. Bastions may keep running.
func stopRule(m manifest, r *report) {
	if !m.isStopped() {
		return
	}

	if group, found := m.findGroupWithoutAllowDowntime(); found {
		r.errorf(group.Source, "spec.maxSize",
			`set %s: "true" on the Cluster to stop it: all control-plane groups are at zero, which takes the API and etcd down`,
			AllowDowntime)
	}

	for _, group := range m.groups {
		isNode := group.Role() == kopsspec.Node || group.Role() == kopsspec.APIServer
		if isNode && !group.UsesKarpenter() && intOrDefault(group.Spec.MinSize, 1) != 0 {
			r.errorf(group.Source, "spec.minSize",
				"the control plane is at zero, and group %s cannot run without it; write minSize: 0 and maxSize: 0",
				group.Name())
		}
	}
}

// StopsWithoutAllowDowntime reports whether the files have a cluster whose control plane is at zero, and that lacks
// [AllowDowntime].
func StopsWithoutAllowDowntime(files []File) bool {
	for _, m := range assembleManifests("", files, nil, &report{}) {
		if _, found := m.findGroupWithoutAllowDowntime(); found && m.isStopped() {
			return true
		}
	}
	return false
}
