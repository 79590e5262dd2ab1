package diff

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/iampolicy"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

var iamRoleFields = []fieldComparator{
	classifyField("trustPolicy", classifyTrustPolicy),
	compareFields(InPlace, "provider"),
	compareWith(inlinePolicyChanges),
	classifyField("managedPolicies", classifyManagedPolicies),
	classifyField("permissionsBoundary", classifyPermissionsBoundary),
	exactTags,
}

// Every change to a role is made in place. These classifiers name the permissions that it removes, which makes it destructive.

func classifyTrustPolicy(want, have string) (Effect, condition.Condition) {
	lost := iampolicy.LostActions(iampolicy.Parse(want), iampolicy.Parse(have))
	return InPlace, permissionsRemoved(lost)
}

func classifyManagedPolicies(want, have []string) (Effect, condition.Condition) {
	detached := lists.Subtract(have, want)
	return InPlace, permissionsRemoved(detached)
}

func classifyPermissionsBoundary(want, _ string) (Effect, condition.Condition) {
	if want == "" {
		return InPlace, condition.Condition{}
	}
	return InPlace, permissionsRemoved([]string{"what the new boundary does not allow"})
}

// permissionsRemoved returns a condition that lists the removed permissions, or the zero condition if there are none.
func permissionsRemoved(names []string) condition.Condition {
	if len(names) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.PermissionRemoved, "permissions", printable.JoinFirst(names, 5, ", "))
}

// inlinePolicyChanges returns one change for each inline policy that differs, so that the update writes only those policies.
func inlinePolicyChanges(want, have topology.IAMRole) []FieldChange {
	wantPolicies := iampolicy.InlinePolicies(want)
	havePolicies := iampolicy.InlinePolicies(have)
	changeOf := func(name string) FieldChange {
		return FieldChange{
			Path:   "inlinePolicies[" + name + "]",
			Have:   havePolicies[name],
			Want:   wantPolicies[name],
			Effect: InPlace,
		}
	}

	// The retained policy reports no lost permissions. Their loss is reported once, for the policy that first had them.
	var changes []FieldChange
	if retained := changeOf(topology.RetainedPolicy); retained.Want != retained.Have {
		changes = append(changes, retained)
	}
	delete(wantPolicies, topology.RetainedPolicy)
	delete(havePolicies, topology.RetainedPolicy)

	for _, name := range lists.UnionKeys(wantPolicies, havePolicies) {
		change := changeOf(name)
		if change.Want == change.Have {
			continue
		}

		lost := iampolicy.LostActions(grantsInPlaceOf(name, wantPolicies), iampolicy.Parse(change.Have))
		change.Reason = permissionsRemoved(lost)
		changes = append(changes, change)
	}
	return changes
}

// grantsInPlaceOf returns the grants that succeed those of the named policy. A statement may move from one policy to another, so
// they include the allows of all policies. Denies only count if they are in the named policy.
func grantsInPlaceOf(name string, policies map[string]string) []iampolicy.Grant {
	own := iampolicy.Parse(policies[name])
	all := iampolicy.Parse(slices.Collect(maps.Values(policies))...)
	return slices.DeleteFunc(all, func(g iampolicy.Grant) bool { return g.Deny && !slices.Contains(own, g) })
}

// RetainsPermissions reports whether a resource is a role with the policy of [RetainPermissions].
func RetainsPermissions(r topology.Resource) bool {
	role, _ := r.(topology.IAMRole)
	return slices.ContainsFunc(role.InlinePolicies, func(p topology.InlinePolicy) bool { return p.Name == topology.RetainedPolicy })
}

var instanceProfileFields = []fieldComparator{
	classifyField("role", classifyProfileRole),
	exactTags,
}

// classifyProfileRole allows any change of the role. If the profile already has one, its instances lose that role's permissions.
func classifyProfileRole(_, have topology.Ref) (Effect, condition.Condition) {
	if have.IsZero() {
		return InPlace, condition.Condition{}
	}
	return InPlace, permissionsRemoved([]string{"those of the role " + have.Name})
}

// The issuer URL is the provider's name, so a new issuer is a new provider. It is created first, then the roles move to it, and
// then the old provider is deleted.
var oidcProviderFields = []fieldComparator{
	compareFields(InPlace, "clientIDs", "thumbprints"),
	exactTags,
}
