package desired

import "github.com/quorate/quorate/desired/kopsspec"

// scalingRoleRule rejects a CPU target on control-plane groups and Karpenter groups.
func scalingRoleRule(m manifest, r *report) {
	for _, group := range m.groups {
		if !hasCPUTarget(group) {
			continue
		}

		switch {
		case group.Role() == kopsspec.ControlPlane:
			r.errorf(group.Source, annotationPath(cpuTarget),
				"control-plane instances run etcd members, so they must not be scaled by load; remove the annotation")
		case group.UsesKarpenter():
			r.errorf(group.Source, annotationPath(cpuTarget),
				"Karpenter scales this group, which has no Auto Scaling group; remove the annotation")
		}
	}
}

// scalingRangeRule warns if a group has a CPU target but cannot scale: minSize equals maxSize.
func scalingRangeRule(m manifest, r *report) {
	for _, group := range m.groups {
		if !hasCPUTarget(group) {
			continue
		}

		// These are kops's defaults.
		defaultSize := 2
		if group.Role() == kopsspec.Bastion || group.Role() == kopsspec.ControlPlane {
			defaultSize = 1
		}

		minSize := intOrDefault(group.Spec.MinSize, defaultSize)
		maxSize := intOrDefault(group.Spec.MaxSize, defaultSize)
		if minSize == maxSize {
			r.warnf(group.Source, annotationPath(cpuTarget),
				"minSize and maxSize are both %d, so the group cannot scale on CPU; raise maxSize",
				maxSize)
		}
	}
}
