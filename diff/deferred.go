package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// keepCurrentTemplate returns want with the launch template and the state store files that the group's instances boot from now,
// if the group must not change yet. That is so if it is deferred (a worker group that waits for the API servers during a
// Kubernetes upgrade) or frozen (for example because its image is deregistered). Template changes in the manifests then make none
// of its instances outdated. Other resources are returned unchanged.
func (p Policy) keepCurrentTemplate(want, have topology.Resource) topology.Resource {
	group, ok := want.(topology.AutoScalingGroup)
	current, exists := have.(topology.AutoScalingGroup)
	if !ok || !exists {
		return want
	}
	if p.Deferred[group.Ref()] == "" && !p.isFrozen(group) {
		return want
	}

	group.LaunchTemplate = current.LaunchTemplate
	group.Template = current.Template
	group.BootFiles = current.BootFiles
	group.BootFilesPending = ""
	group.KubernetesVersion = current.KubernetesVersion
	return group
}

// isCreationDeferred reports whether a resource must not be created yet: it is a deferred group that does not exist, or it
// depends on such a group.
func (p Policy) isCreationDeferred(want topology.Resource, have topology.Topology) bool {
	refs := append(topology.Dependencies(want), want.Ref())
	return slices.ContainsFunc(refs, func(ref topology.Ref) bool {
		_, exists := have.Get(ref)
		return p.Deferred[ref] != "" && !exists
	})
}

// noteDeferred adds a note for each group whose template change is deferred.
func (p Policy) noteDeferred(plan *Plan, want, have topology.Topology) {
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		current, _ := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		if reason := p.Deferred[group.Ref()]; reason != "" && current.Template != group.Template {
			plan.addNote(group.Ref(), reason)
		}
	}
}
