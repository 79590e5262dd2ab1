package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// isFrozen reports whether a group keeps its template and its instances, whatever the manifests say.
func (p Policy) isFrozen(group topology.AutoScalingGroup) bool {
	if p.Blocked[group.Ref()].Code != "" || slices.Contains(p.AsFound[group.Ref()], TemplatePart) {
		return true
	}
	return p.Stopped && keepsRunning(group)
}

// isBlockedTemplate reports whether a resource is the launch template of a blocked group. EC2 could launch no new version of it.
func (p Policy) isBlockedTemplate(ref topology.Ref) bool {
	return ref.Kind == topology.KindLaunchTemplate && p.Blocked[topology.AutoScalingGroup{Name: ref.Name}.Ref()].Code != ""
}

// noteBlocked lists the blocked groups that would roll otherwise.
func (p Policy) noteBlocked(plan *Plan, have topology.Topology, instances []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](p.want) {
		now, exists := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		why := p.Blocked[group.Ref()]
		if !exists || why.Code == "" {
			continue
		}
		outdated := len(p.outOfDate(group, instances)) > 0 && !p.Rolling[group.Ref()].SurgeOnly
		if outdated || group.Template != now.Template || !slices.Equal(group.BootFiles, now.BootFiles) {
			plan.Blocked = append(plan.Blocked, why.On(group.Ref()))
			plan.note(group.Ref(), "its rollout is halted, and its changes are not in this plan, because its image is deregistered")
		}
	}
}
