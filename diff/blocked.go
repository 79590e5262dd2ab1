package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// isFrozen reports whether a group keeps its current template and instances regardless of the manifests. That is the case if its
// image is deregistered, if its template was changed outside Git and that drift is only reported, or if it is a bastion that
// keeps running while the cluster is scaled to zero.
func (p Policy) isFrozen(group topology.AutoScalingGroup) bool {
	if p.Blocked[group.Ref()].IsSet() || slices.Contains(p.KeptDrift[group.Ref()], TemplatePart) {
		return true
	}
	return p.Stopped && staysUpWhenStopped(group)
}

// isKeptTemplate reports whether ref is the launch template of a deferred or frozen group. A new version would reach it at once.
func (p Policy) isKeptTemplate(ref topology.Ref) bool {
	if ref.Kind != topology.KindLaunchTemplate {
		return false
	}

	// kops gives a launch template the name of its group.
	group, found := topology.Find[topology.AutoScalingGroup](p.want, topology.AutoScalingGroup{Name: ref.Name}.Ref())
	if !found {
		return false
	}
	return p.Deferred[group.Ref()] != "" || p.isFrozen(group)
}

// noteBlocked adds to plan.Blocked, and to the notes, each group whose instances would be replaced if its image were not
// deregistered.
func (p Policy) noteBlocked(plan *Plan, have topology.Topology, instances []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](p.want) {
		current, exists := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		reason := p.Blocked[group.Ref()]
		if !exists || !reason.IsSet() {
			continue
		}

		hasOldInstances := len(p.findOldInstances(group, instances)) > 0 && !p.Rolling[group.Ref()].Held
		hasNewTemplate := group.Template != current.Template || !slices.Equal(group.BootFiles, current.BootFiles)
		if hasOldInstances || hasNewTemplate {
			plan.Blocked = append(plan.Blocked, reason.WithSubject(group.Ref()))
			plan.addNote(group.Ref(), "its rollout is halted, and its changes are not in this plan, because its image is deregistered")
		}
	}
}
