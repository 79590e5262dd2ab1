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

// maxDetailsPage is the maximum number of roles on a page. IAM returns fewer roles than requested if they are large.
const maxDetailsPage = 100

// getAccountAuthorizationDetails supports only roles, and omits their instance profiles.
func (w *world) getAccountAuthorizationDetails(in authorizationDetailsInput) (authorizationDetailsOutput, error) {
	if !slices.Equal(in.Filter, []string{"Role"}) {
		return authorizationDetailsOutput{}, refuse("ValidationError", "The simulated region lists only the entity type Role.")
	}
	if in.MaxItems != nil {
		*in.MaxItems = min(*in.MaxItems, maxDetailsPage)
	}
	pageItems, more, err := iamList(sortedRows(w.Roles), func(r *role) string { return r.Name }, in.iamPage)
	out := authorizationDetailsOutput{truncation: more}
	for _, r := range pageItems {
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
