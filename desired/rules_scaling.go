package desired

import "github.com/quorate/quorate/desired/kopsspec"

var scalingRules = []rule{
	{"only groups without etcd members scale", scalingRoleRule},
	{"a group that follows its CPU has room to", scalingRangeRule},
}

// scalingRoleRule rejects a CPU target on control-plane groups and Karpenter groups.
func scalingRoleRule(m manifest, r *report) {
	for _, g := range m.groups {
		if _, hasTarget := g.Metadata.Annotations[annotationPrefix+cpuTarget]; !hasTarget {
			continue
		}

		switch {
		case g.Role() == kopsspec.ControlPlane:
			r.errorf(g.Source, annotationPath(cpuTarget),
				"control-plane instances run etcd members, so they must not be scaled by load; remove the annotation")
		case g.UsesKarpenter():
			r.errorf(g.Source, annotationPath(cpuTarget), "Karpenter scales this group, which has no Auto Scaling group; remove the annotation")
		}
	}
}

// scalingRangeRule warns if a group has a CPU target but cannot scale: minSize equals maxSize.
func scalingRangeRule(m manifest, r *report) {
	for _, g := range m.groups {
		_, hasTarget := g.Metadata.Annotations[annotationPrefix+cpuTarget]
		defaultSize := 2
		if g.Role() == kopsspec.Bastion || g.Role() == kopsspec.ControlPlane {
			defaultSize = 1
		}

		maxSize := intOrDefault(g.Spec.MaxSize, defaultSize)
		if hasTarget && intOrDefault(g.Spec.MinSize, defaultSize) == maxSize {
			r.warnf(g.Source, annotationPath(cpuTarget),
				"minSize and maxSize are both %d, so the group cannot scale on CPU; raise maxSize",
				maxSize)
		}
	}
}
