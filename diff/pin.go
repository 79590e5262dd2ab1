package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// pinChange returns the field change that pins a group whose template has changed before its instances were replaced, as after
// kops update cluster. A group whose template changes with this plan is pinned anyway.
func (c Change) pinChange() []FieldChange {
	have, _ := c.Have.(topology.AutoScalingGroup)
	hasOutdated := slices.ContainsFunc(c.Old, func(m OldInstance) bool { return m.Outdated })
	if have.Follows == "" || !hasOutdated || c.ChangesTemplateVersion() {
		return nil
	}
	return []FieldChange{{Path: "follows", Have: have.Follows, Want: "one version, until the rollout ends", Effect: Roll}}
}

// listNeedlessPins returns [Plan.NeedlessPins].
func (p Policy) listNeedlessPins() (groups []topology.Ref) {
	for _, want := range topology.Of[topology.AutoScalingGroup](p.want) {
		have, exists := topology.Find[topology.AutoScalingGroup](p.have, want.Ref())
		if !exists || have.Follows != "" || p.isFrozen(want) {
			continue
		}
		latest, _ := topology.Find[topology.LaunchTemplate](p.have, have.LaunchTemplate)
		isManaged := p.Lifecycles.Manages(want.Ref()) && p.Lifecycles.Manages(want.LaunchTemplate)
		if isManaged && have.Template == want.Template && latest.Digest() == want.Template {
			groups = append(groups, want.Ref())
		}
	}
	return groups
}
