package desired

import (
	"cmp"

	"github.com/quorate/quorate/desired/kopsspec"
)

var scalingRules = []rule{
	{"only groups without etcd members scale", scalingRoleRule},
	{"a group that follows its CPU has room to", scalingRoomRule},
}

func scalingRoleRule(m manifest, r *report) {
	for _, g := range m.groups {
		for _, name := range []string{cpuTarget, scalingSchedule} {
			switch _, written := g.Metadata.Annotations[annotationPrefix+name]; {
			case written && g.Role() == kopsspec.ControlPlane:
				r.errorf(g.Source, annotationPath(name), "control-plane instances run etcd members, so they must not be scaled by load or on a schedule; remove the annotation")
			case written && g.Karpenter():
				r.errorf(g.Source, annotationPath(name), "Karpenter scales this group, which has no Auto Scaling group; remove the annotation")
			}
		}
	}
}

func scalingRoomRule(m manifest, r *report) {
	for _, g := range m.groups {
		_, target := g.Metadata.Annotations[annotationPrefix+cpuTarget]
		_, schedule := g.Metadata.Annotations[annotationPrefix+scalingSchedule]
		usual := cmp.Or(map[kopsspec.Role]int{kopsspec.Bastion: 1, kopsspec.ControlPlane: 1}[g.Role()], 2)
		if most := number(g.Spec.MaxSize, usual); target && !schedule && number(g.Spec.MinSize, usual) == most {
			r.warnf(g.Source, annotationPath(cpuTarget), "minSize and maxSize are both %d, so the group cannot scale on CPU; raise maxSize", most)
		}
	}
}
