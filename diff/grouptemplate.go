package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// classifyTemplate lets a group get another template version in place, if no new node has to prove it. Any other version is rolled
// out even in an empty or a held group, so that there is a way back if its first node fails.
func (p Policy) classifyTemplate(change *Change, group topology.AutoScalingGroup, instances []topology.Instance) {
	template := change.field("template")
	if template == nil {
		return
	}

	have, _ := change.Have.(topology.AutoScalingGroup)
	switch {
	case p.relabelsTemplate(group, have):
		template.Effect = InPlace
	case p.runsDesiredTemplate(*change, instances):
		template.Effect = InPlace
		template.Reason = condition.Of(condition.TemplateRestored)
	}
}

// runsDesiredTemplate reports whether a group at rest has nodes, and none of them needs a replacement for the desired template.
func (p Policy) runsDesiredTemplate(change Change, instances []topology.Instance) bool {
	// During a rollout the nodes may still be unproven, and a revert has to update the way back.
	if len(change.Old) > 0 || p.InRollout[change.Ref] {
		return false
	}

	return slices.ContainsFunc(topology.ActiveInstances(change.Ref, instances), func(instance topology.Instance) bool {
		return instance.InService() && !p.Unjoined[instance.ID]
	})
}

// RestoresTemplate reports whether the change gives a group the launch template back that its nodes already run.
func (c Change) RestoresTemplate() bool {
	template := c.field("template")
	return c.Effect == InPlace && template != nil && template.Reason.Is(condition.TemplateRestored)
}

// TemplateChange returns the change of a launch template that takes effect in the group at once, because the group follows the
// template's newest version. It must wait for the group's turn. For any other group or resource it returns the zero Change.
func (p Plan) TemplateChange(group topology.Ref) Change {
	change := p.Change(group)
	have, _ := change.Have.(topology.AutoScalingGroup)
	getsNewVersion := change.Has("template") && !change.Has("launchTemplate")
	isUpdate := change.Effect == Roll || change.Effect == InPlace
	if !isUpdate || have.Follows == "" || !getsNewVersion {
		return Change{}
	}

	template := p.Change(have.LaunchTemplate)
	if template.Effect != InPlace {
		return Change{}
	}
	return template
}

// listNeedlessPins returns the groups that are pinned to a template version, although $Latest has the same, desired content.
func (p Policy) listNeedlessPins() []topology.Ref {
	var groups []topology.Ref
	for _, want := range topology.Of[topology.AutoScalingGroup](p.want) {
		have, exists := topology.Find[topology.AutoScalingGroup](p.have, want.Ref())
		if !exists || have.Follows != "" || p.isFrozen(want) {
			continue
		}

		latest, _ := topology.Find[topology.LaunchTemplate](p.have, have.LaunchTemplate)
		isManaged := p.Lifecycles.Manages(want.Ref()) && p.Lifecycles.Manages(want.LaunchTemplate)
		isUpToDate := have.Template == want.Template && latest.Digest() == want.Template
		if isManaged && isUpToDate {
			groups = append(groups, want.Ref())
		}
	}
	return groups
}
