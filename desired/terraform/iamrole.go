package terraform

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/quorate/quorate/topology"
)

// providerARN matches the ARN of an OIDC provider. The submatch is the provider's topology.Ref in text form.
var providerARN = regexp.MustCompile(`arn:[a-z-]+:iam::[0-9]*:(oidc-provider/[^"]+)`)

func convertIAMRole(b *block) topology.Resource {
	role := topology.IAMRole{
		Name:                b.resourceName(),
		PermissionsBoundary: b.stringAttr("permissions_boundary"),
		Tags:                b.tags(),
		Ownership:           topology.Owned,
	}

	trust := b.fileAttr("assume_role_policy")
	// Without enableAWSOIDCProvider the provider is the operator's, and its ARN stays as it is.
	ownsProvider := slices.ContainsFunc(b.resources, func(other *block) bool {
		return other.resourceType == "aws_iam_openid_connect_provider"
	})
	var err error
	if found := providerARN.FindStringSubmatch(trust); found != nil && ownsProvider {
		trust = providerARN.ReplaceAllString(trust, "$1")
		err = role.Provider.UnmarshalText([]byte(found[1]))
	}
	if err == nil {
		role.TrustPolicy, err = topology.CanonicalPolicy(trust)
	}
	if err != nil {
		b.reportUnsupportedValue("assume_role_policy")
	}

	for _, policy := range b.findReferrers("aws_iam_role_policy", "role", b) {
		role.InlinePolicies = append(role.InlinePolicies, topology.InlinePolicy{
			Name:     policy.stringAttr("name"),
			Document: policy.fileAttr("policy"),
		})
	}
	for _, attachment := range b.findReferrers("aws_iam_role_policy_attachment", "role", b) {
		role.ManagedPolicies = append(role.ManagedPolicies, attachment.stringAttr("policy_arn"))
	}

	slices.SortFunc(role.InlinePolicies, func(a, b topology.InlinePolicy) int { return cmp.Compare(a.Name, b.Name) })
	role.ManagedPolicies = slices.Compact(sortedCopy(role.ManagedPolicies))
	return role
}
