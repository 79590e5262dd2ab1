package planner

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/iampolicy"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// maxInlinePolicyBytes is IAM's quota for all inline policies of a role, without white space (IAM User Guide, "IAM and STS
// character limits").
const maxInlinePolicyBytes = 10240

// RetainPermissions returns want with one more inline policy on each instance role from which kops removes permissions. The policy
// keeps them while any group can launch an old template: nodeup 1.35 does not boot without kms:GenerateRandom, which kops 1.36
// removes. marks record the rollouts, by group.
//
// What the manifests themselves revoke is not retained. It is in other policies, except for iam.allowContainerRegistry.
func RetainPermissions(want, have topology.Topology, marks map[topology.Ref]groupstatus.Marks) topology.Topology {
	if !canLaunchOldTemplate(want, have, marks) {
		return want
	}

	for _, role := range topology.Of[topology.IAMRole](want) {
		current, exists := topology.Find[topology.IAMRole](have, role.Ref())
		if !exists || !iampolicy.IsInstanceRole(role) {
			continue
		}

		policies := iampolicy.InlinePolicies(current)
		needed := []string{policies[topology.RetainedPolicy]}
		if writesTemplate(want, have) && !arePreparationsDone(want, have, marks) {
			needed = append(needed, policies[role.Name])
		}

		wanted := iampolicy.InlinePolicies(role)
		document := iampolicy.Subtract(needed, wanted[role.Name])
		if document == "" || !fitsBeside(document, wanted) {
			continue
		}

		role.InlinePolicies = slices.Insert(slices.Clone(role.InlinePolicies), 0, topology.InlinePolicy{
			Name:     topology.RetainedPolicy,
			Document: document,
		})
		want = want.Swap(role.Ref(), role)
	}
	return want
}

// fitsBeside reports whether IAM's quota has room for the retained document beside a role's other policies. The document counts
// twice, because for a moment the old policy has its statements too.
func fitsBeside(document string, policies map[string]string) bool {
	size := 2 * len(document)
	for _, policy := range policies {
		size += len(policy)
	}
	return size <= maxInlinePolicyBytes
}

// canLaunchOldTemplate reports whether a group waits for its new template, or may still roll back.
func canLaunchOldTemplate(want, have topology.Topology, marks map[topology.Ref]groupstatus.Marks) bool {
	return slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](want), func(group topology.AutoScalingGroup) bool {
		current, exists := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		if !exists {
			return false
		}

		mayRollBack := marks[group.Ref()].RolledFrom.IsSet()
		return current.Template != group.Template || mayRollBack
	})
}

// writesTemplate reports whether a launch template is yet to get new user data, which is what decides how a node boots.
func writesTemplate(want, have topology.Topology) bool {
	return slices.ContainsFunc(topology.Of[topology.LaunchTemplate](want), func(template topology.LaunchTemplate) bool {
		latest, exists := topology.Find[topology.LaunchTemplate](have, template.Ref())
		return exists && latest.UserData != template.UserData
	})
}

// noteLostPermissions says when the instance roles lose their permissions, if the plan changes a template.
func noteLostPermissions(plan *diff.Plan) {
	if !slices.ContainsFunc(plan.Changes, diff.Change.ChangesTemplateVersion) {
		return
	}

	for _, c := range plan.Changes {
		want, _ := c.Want.(topology.IAMRole)
		have, _ := c.Have.(topology.IAMRole)
		if c.Effect != diff.InPlace || !iampolicy.IsInstanceRole(want) {
			continue
		}

		if diff.RetainsPermissions(want) {
			plan.AddNote(c.Ref, "the policy "+topology.RetainedPolicy+" keeps what old nodes need, until no group can launch them")
		}
		if lost := listLostPermissions(want, have); len(lost) > 0 {
			plan.Warnf("%s loses %s at once; if old nodes need that to boot, neither a waiting group nor a rollback can launch one, "+
				"so remove it in a later commit", c.Ref, printable.JoinFirst(lost, 3, ", "))
		}
	}
}

func listLostPermissions(want, have topology.IAMRole) []string {
	after := iampolicy.Parse(slices.Collect(maps.Values(iampolicy.InlinePolicies(want)))...)
	before := iampolicy.Parse(slices.Collect(maps.Values(iampolicy.InlinePolicies(have)))...)
	detached := lists.Subtract(have.ManagedPolicies, want.ManagedPolicies)
	return append(iampolicy.LostActions(after, before), detached...)
}

// arePreparationsDone reports whether a group has begun to roll for these manifests. The roles are written before that, so any later
// difference in a role is drift, and must not be retained. Otherwise, if a user added s3:* to the nodes' policy by hand during a
// rollout, the correction would copy it to the retained policy, where it would stay in force until the rollout ends.
func arePreparationsDone(want, have topology.Topology, marks map[topology.Ref]groupstatus.Marks) bool {
	return slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](want), func(group topology.AutoScalingGroup) bool {
		current, _ := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		own := marks[group.Ref()]
		hasBegun := own.RolledFrom.IsSet() && current.Template == group.Template
		hasHalted := own.IsHalted && own.Halt.Digest == group.Template
		return hasBegun || hasHalted
	})
}
