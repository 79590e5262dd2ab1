package diff

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

var iamRoleFields = []field{
	judged("trustPolicy", func(want, have string) (Effect, condition.Condition) {
		return InPlace, permissionsRemoved(lostActions(grantsOf(want), grantsOf(have)))
	}),
	on(InPlace, "provider"),
	by(inlinePolicyChanges),
	judged("managedPolicies", func(want, have []string) (Effect, condition.Condition) {
		return InPlace, permissionsRemoved(slices.DeleteFunc(slices.Clone(have), func(arn string) bool { return slices.Contains(want, arn) }))
	}),
	judged("permissionsBoundary", func(want, _ string) (Effect, condition.Condition) {
		if want == "" {
			return InPlace, condition.Condition{}
		}
		return InPlace, permissionsRemoved([]string{"what the new boundary does not allow"})
	}),
	exactTags,
}

// permissionsRemoved is zero if none is.
func permissionsRemoved(names []string) condition.Condition {
	if len(names) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.PermissionRemoved, "permissions", printable.Some(names, 5, ", "))
}

// inlinePolicyChanges tells the policies one by one, so that the update writes only
// those that differ.
func inlinePolicyChanges(want, have topology.IAMRole) []FieldChange {
	w := documents(want)
	h := documents(have)
	names := maps.Clone(w)
	maps.Copy(names, h)
	var changes []FieldChange
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if w[name] != h[name] {
			// A statement may move from one policy to another.
			after := grantsOf(slices.Collect(maps.Values(w))...)
			before := grantsOf(h[name])
			after = slices.DeleteFunc(after, func(g grant) bool { return g.deny && !slices.Contains(grantsOf(w[name]), g) })
			changes = append(changes, FieldChange{
				Path: "inlinePolicies[" + name + "]", Have: h[name], Want: w[name], Effect: InPlace, Reason: permissionsRemoved(lostActions(after, before)),
			})
		}
	}
	return changes
}

func documents(r topology.IAMRole) map[string]string {
	byName := map[string]string{}
	for _, p := range r.InlinePolicies {
		byName[p.Name] = canonical(p.Document, topology.CanonicalPolicy)
	}
	return byName
}
