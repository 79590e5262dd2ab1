package diff

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/condition"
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
	lost := lostActions(parseGrants(want), parseGrants(have))
	return InPlace, permissionsRemoved(lost)
}

func classifyManagedPolicies(want, have []string) (Effect, condition.Condition) {
	detached := subtract(have, want)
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
	wantPolicies := inlinePoliciesByName(want)
	havePolicies := inlinePoliciesByName(have)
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

	for _, name := range unionKeys(wantPolicies, havePolicies) {
		change := changeOf(name)
		if change.Want == change.Have {
			continue
		}

		lost := lostActions(grantsInPlaceOf(name, wantPolicies), parseGrants(change.Have))
		change.Reason = permissionsRemoved(lost)
		changes = append(changes, change)
	}
	return changes
}

// grantsInPlaceOf returns the grants that succeed those of the named policy. A statement may move from one policy to another, so
// they include the allows of all policies. Denies only count if they are in the named policy.
func grantsInPlaceOf(name string, policies map[string]string) []grant {
	own := parseGrants(policies[name])
	all := parseGrants(slices.Collect(maps.Values(policies))...)
	return slices.DeleteFunc(all, func(g grant) bool { return g.deny && !slices.Contains(own, g) })
}

// inlinePoliciesByName returns the canonical document of each inline policy.
func inlinePoliciesByName(role topology.IAMRole) map[string]string {
	byName := map[string]string{}
	for _, policy := range role.InlinePolicies {
		byName[policy.Name] = canonicalize(policy.Document, topology.CanonicalPolicy)
	}
	return byName
}
