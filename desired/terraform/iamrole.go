package terraform

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/quorate/quorate/topology"
)

// providerARN finds the ARN of an OIDC provider, which ends as its reference is printed.
var providerARN = regexp.MustCompile(`arn:[a-z-]+:iam::[0-9]*:(oidc-provider/[^"]+)`)

func convertIAMRole(b *block) topology.Resource {
	role := topology.IAMRole{Name: b.name(), PermissionsBoundary: b.text("permissions_boundary"), Tags: b.tags(), Ownership: topology.Owned}
	trust := b.file("assume_role_policy")
	// Without enableAWSOIDCProvider the provider is the operator's, and its ARN stays as it is.
	ownsProvider := slices.ContainsFunc(b.resources, func(other *block) bool { return other.kind == "aws_iam_openid_connect_provider" })
	var err error
	if found := providerARN.FindStringSubmatch(trust); found != nil && ownsProvider {
		trust, err = providerARN.ReplaceAllString(trust, "$1"), role.Provider.UnmarshalText([]byte(found[1]))
	}
	if err == nil {
		role.TrustPolicy, err = topology.CanonicalPolicy(trust)
	}
	if err != nil {
		b.reportValue("assume_role_policy")
	}
	for _, policy := range b.referrers("aws_iam_role_policy", "role", b) {
		role.InlinePolicies = append(role.InlinePolicies, topology.InlinePolicy{Name: policy.text("name"), Document: policy.file("policy")})
	}
	for _, attachment := range b.referrers("aws_iam_role_policy_attachment", "role", b) {
		role.ManagedPolicies = append(role.ManagedPolicies, attachment.text("policy_arn"))
	}
	slices.SortFunc(role.InlinePolicies, func(a, b topology.InlinePolicy) int { return cmp.Compare(a.Name, b.Name) })
	role.ManagedPolicies = slices.Compact(sorted(role.ManagedPolicies))
	return role
}
