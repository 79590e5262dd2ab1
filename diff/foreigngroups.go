package diff

import (
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// RefuseForeignRules forbids writing a rule into a security group that kops has created for another cluster. With securityGroupOverride,
// a cluster in dev could otherwise open SSH on the nodes of prod. p.Cluster must be set.
func (p *Plan) RefuseForeignRules(have topology.Topology) {
	for i, change := range p.Changes {
		rule, isWritten := change.Want.(topology.SecurityGroupRule)
		group, _ := topology.Find[topology.SecurityGroup](have, rule.Group)
		owner := group.Tags[topology.TagCluster]

		if isWritten && owner != p.Cluster && group.Tags[topology.OwnershipTag(owner)] == "owned" {
			reason := condition.Of(condition.ClaimConflict, "what", "security group "+group.Name, "owner", owner, "sharing", "")
			p.Changes[i] = Change{Ref: change.Ref, Effect: Forbid, Reason: reason}
		}
	}
}
