package desired

import (
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

// AllowDowntime is the annotation that a stopped cluster needs.
const AllowDowntime = annotationPrefix + allowDowntime

func isAtZero(g kopsspec.InstanceGroup) bool {
	return number(g.Spec.MinSize, 1) == 0 && number(g.Spec.MaxSize, 1) == 0
}

// isStopped reports whether every control-plane group is at zero. stopRule checks what else a stop needs.
func (m manifest) isStopped() bool {
	groups := m.controlPlane()
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g kopsspec.InstanceGroup) bool { return !isAtZero(g) })
}

func (m manifest) allowsDowntime(g kopsspec.InstanceGroup) bool {
	return g.Role() == kopsspec.ControlPlane && (m.Metadata.Annotations[AllowDowntime] == "true" || g.Metadata.Annotations[AllowDowntime] == "true")
}

// stopRule lets a cluster stop as a whole, and only with consent. Bastions may keep running.
func stopRule(m manifest, r *report) {
	if !m.isStopped() {
		return
	}
	groups := m.controlPlane()
	if i := slices.IndexFunc(groups, func(g kopsspec.InstanceGroup) bool { return !m.allowsDowntime(g) }); i >= 0 {
		r.errorf(groups[i].Source, "spec.maxSize", `set %s: "true" on the Cluster to stop it: all control-plane groups are at zero, which takes the API and etcd down`, AllowDowntime)
	}
	for _, g := range m.groups {
		if isNode := g.Role() == kopsspec.Node || g.Role() == kopsspec.APIServer; isNode && !g.Karpenter() && number(g.Spec.MinSize, 1) != 0 {
			r.errorf(g.Source, "spec.minSize", "the control plane is at zero, and group %s cannot run without it; write minSize: 0 and maxSize: 0", g.Name())
		}
	}
}

// StopsWithoutConsent reports whether the files have a cluster whose control plane is at zero, and that lacks [AllowDowntime].
func StopsWithoutConsent(files []File) bool {
	return slices.ContainsFunc(assemble("", files, nil, &report{}), func(m manifest) bool {
		return m.isStopped() && slices.ContainsFunc(m.controlPlane(), func(g kopsspec.InstanceGroup) bool { return !m.allowsDowntime(g) })
	})
}
