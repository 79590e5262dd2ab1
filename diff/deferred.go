package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// hold lets a deferred group want the template that it has, so that nothing but time makes an instance of
// it old.
func (p Policy) hold(want, have topology.Resource) topology.Resource {
	group, ok := want.(topology.AutoScalingGroup)
	now, there := have.(topology.AutoScalingGroup)
	if !ok || !there || p.Deferred[group.Ref()] == "" && !p.isFrozen(group) {
		return want
	}
	group.LaunchTemplate = now.LaunchTemplate
	group.Template = now.Template
	group.BootFiles = now.BootFiles
	group.BootFilesPending = ""
	group.KubernetesVersion = now.KubernetesVersion
	return group
}

// waits reports whether a resource is not made yet: it is a deferred group, or is put on one that is
// not there either.
func (p Policy) waits(want topology.Resource, have topology.Topology) bool {
	return slices.ContainsFunc(append(topology.Needs(want), want.Ref()), func(ref topology.Ref) bool {
		_, there := have.Get(ref)
		return p.Deferred[ref] != "" && !there
	})
}

// noteDeferred tells which groups stay as they are for now.
func (p Policy) noteDeferred(plan *Plan, want, have topology.Topology) {
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		now, _ := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		if why := p.Deferred[group.Ref()]; why != "" && now.Template != group.Template {
			plan.note(group.Ref(), why)
		}
	}
}
