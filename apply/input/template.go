package input

import (
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A Template is one of the two launch templates that a group can launch from.
type Template string

const (
	// PinnedTemplate is the one that the group has.
	PinnedTemplate Template = "pinned"
	// WantedTemplate is the one of the manifests.
	WantedTemplate Template = "wanted"
)

// A GroupState is what [Cluster.ChooseTemplate] needs to know of a group.
type GroupState int

const (
	// Serving is a group that has an instance or is about to launch one, and waits for its turn.
	Serving GroupState = iota
	// Idle is a group that launches nothing until Quorate starts it, as after a stop or in a restore.
	Idle
	// Failing is a group whose pinned template has been seen not to launch, boot or join.
	Failing
	// InTurn is a group whose step of the rollout is due.
	InTurn
)

// ChooseTemplate returns the template for the next instance of a group, in a rollout, a repair, a restore or a start.
func (in Cluster) ChooseTemplate(group topology.Ref, state GroupState) Template {
	c := in.Plan.Change(group)
	switch {
	case !c.ChangesTemplateVersion(), state == Serving:
		return PinnedTemplate
	case state == InTurn:
		return WantedTemplate
	case disruption.IsIrreversible(c), slices.ContainsFunc(in.Plan.Changes, disruption.ChangesEtcdVersion) && diff.HostsEtcdMember(c.Want):
		return PinnedTemplate // what cannot be rolled back is only done behind the quorum gate
	case state == Failing && !in.hasWantedTemplateFailed(c):
		return WantedTemplate
	case state == Idle && in.Halt().Code == "" && !disruption.ChangesKubernetesVersion(c):
		return WantedTemplate
	}
	return PinnedTemplate
}

// hasWantedTemplateFailed reports whether the group has halted. The templates of the control plane are alike, so there the halt of
// one group counts for all.
func (in Cluster) hasWantedTemplateFailed(c diff.Change) bool {
	if !diff.HostsEtcdMember(c.Want) {
		return in.MarksOf(c.Ref).Halt.IsSet()
	}
	return slices.ContainsFunc(topology.ControlPlaneGroups(in.Have()), func(g topology.AutoScalingGroup) bool { return in.MarksOf(g.Ref()).Halt.IsSet() })
}
