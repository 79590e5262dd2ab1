package diff

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

var iamRoleFields = []fieldComparator{
	classifyField("trustPolicy", func(want, have string) (Effect, condition.Condition) {
		return InPlace, permissionsRemoved(lostActions(parseGrants(want), parseGrants(have)))
	}),
	compareFields(InPlace, "provider"),
	compareWith(inlinePolicyChanges),
	classifyField("managedPolicies", func(want, have []string) (Effect, condition.Condition) {
		return InPlace, permissionsRemoved(slices.DeleteFunc(slices.Clone(have), func(arn string) bool {
			return slices.Contains(want, arn)
		}))
	}),
	classifyField("permissionsBoundary", func(want, _ string) (Effect, condition.Condition) {
		if want == "" {
			return InPlace, condition.Condition{}
		}
		return InPlace, permissionsRemoved([]string{"what the new boundary does not allow"})
	}),
	exactTags,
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

	var changes []FieldChange
	if name := topology.RetainedPolicy; wantPolicies[name] != havePolicies[name] { // the loss is reported once, where it begins
		changes = append(changes, FieldChange{
			Path:   "inlinePolicies[" + name + "]",
			Have:   havePolicies[name],
			Want:   wantPolicies[name],
			Effect: InPlace,
		})
	}
	delete(wantPolicies, topology.RetainedPolicy)
	delete(havePolicies, topology.RetainedPolicy)

	names := maps.Clone(wantPolicies)
	maps.Copy(names, havePolicies)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if wantPolicies[name] != havePolicies[name] {
			// A statement may move from one policy to another, so allows are searched in all desired policies. Denies only
			// count if they are in this policy.
			after := parseGrants(slices.Collect(maps.Values(wantPolicies))...)
			before := parseGrants(havePolicies[name])
			after = slices.DeleteFunc(after, func(g grant) bool { return g.deny && !slices.Contains(parseGrants(wantPolicies[name]), g) })

			changes = append(changes, FieldChange{
				Path:   "inlinePolicies[" + name + "]",
				Have:   havePolicies[name],
				Want:   wantPolicies[name],
				Effect: InPlace,
				Reason: permissionsRemoved(lostActions(after, before)),
			})
		}
	}
	return changes
}

func inlinePoliciesByName(r topology.IAMRole) map[string]string {
	byName := map[string]string{}
	for _, p := range r.InlinePolicies {
		byName[p.Name] = canonicalize(p.Document, topology.CanonicalPolicy)
	}
	return byName
}
