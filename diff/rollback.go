package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// ExplainNoRollback says why a change of what a group launches is not rolled back if its new nodes fail. It returns "" if it is
// rolled back, and for any other change. Upgrades that cannot be undone are reported separately.
func (c Change) ExplainNoRollback() string {
	want, isWanted := c.Want.(topology.AutoScalingGroup)
	have, exists := c.Have.(topology.AutoScalingGroup)
	if !isWanted || !exists || c.Effect == Forbid {
		return ""
	}

	hadSpot := !have.Mixed.IsZero() && have.Mixed.OnDemandPercent < topology.DefaultOnDemandPercent
	switch {
	case c.OldTemplateCannotJoin():
		return "nodes of its old template cannot join under the new certificate authority"
	case c.Has("launchTemplate"):
		return "it moves to another launch template"
	case c.Has("mixed") && hadSpot && !want.WarmPool.IsZero():
		return "AWS allows no Spot Instances beside its new warm pool"
	case slices.ContainsFunc(topology.LaunchFields, c.Has) && !c.RollsOutTemplate():
		return "its instance types or subnets change without a new launch template, so no rollout tries them"
	}
	return ""
}

// RollsOutTemplate reports whether a change gives a group, or some of its instances, another launch template version.
func (c Change) RollsOutTemplate() bool {
	return c.ChangesTemplateVersion() || slices.ContainsFunc(c.Old, func(old OldInstance) bool { return old.Outdated })
}

// noteMissingRollbacks adds a note for each change that [Change.ExplainNoRollback] explains.
func (p *Plan) noteMissingRollbacks() {
	for _, change := range p.Changes {
		if why := change.ExplainNoRollback(); why != "" {
			p.addNote(change.Ref, "there is no rollback if its new nodes fail, because "+why)
		}
	}
}
