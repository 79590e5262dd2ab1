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
	for _, g := range m.controlPlane() {
		for _, name := range []string{cpuTarget, scalingSchedule} {
			if _, written := g.Metadata.Annotations[annotationPrefix+name]; written {
				r.errorf(g.Source, annotationPath(name), "control-plane instances hold etcd members, whose number must not follow load or the hour; remove the annotation")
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
			r.warnf(g.Source, annotationPath(cpuTarget), "minSize and maxSize are both %d, so nothing can follow the CPU; raise maxSize", most)
		}
	}
}
