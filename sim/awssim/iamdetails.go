package awssim

import (
	"maps"
	"slices"
	"strings"
)

type authorizationDetailsInput struct {
	Filter []string
	iamPage
}

type authorizationDetailsOutput struct {
	RoleDetailList members[roleDetailXML]
	truncation
}

type roleDetailXML struct {
	roleXML
	RolePolicyList          members[policyDetailXML]
	AttachedManagedPolicies members[attachedPolicyXML]
}

type policyDetailXML struct{ PolicyName, PolicyDocument string }

// maxDetails is how many roles a page has. IAM returns fewer than were asked for when they are large.
const maxDetails = 100

// getAccountAuthorizationDetails knows only roles, and leaves out their instance profiles.
func (w *world) getAccountAuthorizationDetails(in authorizationDetailsInput) (authorizationDetailsOutput, error) {
	if !slices.Equal(in.Filter, []string{"Role"}) {
		return authorizationDetailsOutput{}, refuse("ValidationError", "The simulated region lists only the entity type Role.")
	}
	if in.MaxItems != nil {
		*in.MaxItems = min(*in.MaxItems, maxDetails)
	}
	cut, more, err := iamList(sortedRows(w.Roles), func(r *role) string { return r.Name }, in.iamPage)
	out := authorizationDetailsOutput{truncation: more}
	for _, r := range cut {
		detail := roleDetailXML{roleXML: w.roleXML(r)}
		for _, name := range slices.Sorted(maps.Keys(r.InlinePolicies)) {
			detail.RolePolicyList.Members = append(detail.RolePolicyList.Members, policyDetailXML{name, encodedPolicy(r.InlinePolicies[name])})
		}
		for _, arn := range r.Attached {
			detail.AttachedManagedPolicies.Members = append(detail.AttachedManagedPolicies.Members, attachedPolicyXML{arn[strings.LastIndex(arn, "/")+1:], arn})
		}
		out.RoleDetailList.Members = append(out.RoleDetailList.Members, detail)
	}
	return out, err
}
