package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// ExplainNoRollback says why a change of what a group launches is not rolled back if its new nodes fail. It returns "" if it is
// rolled back, and for any other change. Upgrades that cannot be undone are reported separately.
func (c Change) ExplainNoRollback() string {
	want, isWanted := c.Want.(topology.AutoScalingGroup)
	have, exists := c.Have.(topology.AutoScalingGroup)
	if !isWanted || !exists || c.Effect == Forbid {
		return ""
	}

	switch {
	case c.OldTemplateCannotJoin() && c.DropsControllerAddress:
		return "nodes of its old template cannot join, because they expect an IP address in the certificate of kops-controller"
	case c.OldTemplateCannotJoin():
		return "nodes of its old template cannot join under the new certificate authority"
	case c.Has("launchTemplate"):
		return "it moves to another launch template"
	case c.Has("mixed") && have.Mixed.HasSpot() && !want.WarmPool.IsZero():
		return "AWS allows no Spot Instances beside its new warm pool"
	case slices.ContainsFunc(topology.LaunchFields, c.Has) && !c.RollsOutTemplate():
		return "its instance types or subnets change without a new launch template, so no rollout tries them"
	}
	return ""
}

// isPermanent returns [Change.Permanent]. Of the other refused deletions, only that of an etcd member can be a revert, and its new
// volumes show that.
func isPermanent(created topology.Resource, have topology.Topology) bool {
	return created.Ref().Kind == topology.KindLoadBalancer && CheckDeletion(created, have).IsSet()
}

// DescribeRefusedRevert returns what a revert of the change would have to do, and no plan may, such as "change subnets of
// load-balancer/api.example.com back". It returns "" if there is no such thing.
func (c Change) DescribeRefusedRevert() string {
	if c.Permanent {
		return "delete " + c.Ref.String()
	}

	// For these kinds, a confirmation or a new etcd member can lift what the comparison forbids.
	hasOwnRules := slices.Contains([]topology.Kind{topology.KindStoreFile, topology.KindVolume, topology.KindAutoScalingGroup}, c.Ref.Kind)
	isUpdate := c.Effect == InPlace && c.Want != nil && c.Have != nil
	if hasOwnRules || !isUpdate {
		return ""
	}

	for _, reverted := range Compare(c.Have, c.Want) {
		if reverted.Effect == Forbid && c.Has(reverted.Path) {
			return "change " + reverted.Path + " of " + c.Ref.String() + " back"
		}
	}
	return ""
}

// RollsOutTemplate reports whether a change gives a group, or some of its instances, a launch template version that only new
// instances can try.
func (c Change) RollsOutTemplate() bool {
	hasNewTemplate := c.ChangesTemplateVersion() && !c.Relabels()
	return hasNewTemplate || slices.ContainsFunc(c.Old, func(old OldInstance) bool { return old.Outdated })
}

// ReleasesAddress reports whether the change returns an Elastic IP to AWS. A revert allocates a different address.
func (c Change) ReleasesAddress() bool {
	return c.Effect == Delete && c.Ref.Kind == topology.KindElasticIP
}
