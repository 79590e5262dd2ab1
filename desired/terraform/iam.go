package terraform

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// providerARN matches the ARN of an OIDC provider. The submatch is its issuer, without the scheme.
var providerARN = regexp.MustCompile(`arn:[a-z-]+:iam::[0-9]*:oidc-provider/([^"]+)`)

func convertIAMRole(b *block) topology.Resource {
	role := topology.IAMRole{
		Name:                b.resourceName(),
		PermissionsBoundary: b.stringAttr("permissions_boundary"),
		Tags:                b.tags(),
		Ownership:           topology.Owned,
	}

	// Without enableAWSOIDCProvider the provider is the operator's, and its ARN stays as it is.
	trust := b.fileAttr("assume_role_policy")
	if match := providerARN.FindStringSubmatch(trust); match != nil && b.ownsOIDCProvider() {
		role.Provider = topology.Ref{Kind: topology.KindOIDCProvider, Name: match[1]}
		trust = providerARN.ReplaceAllString(trust, "oidc-provider/$1")
	}
	role.TrustPolicy = b.canonicalPolicy("assume_role_policy", trust)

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

func (c *config) ownsOIDCProvider() bool {
	return slices.ContainsFunc(c.resources, func(b *block) bool { return b.resourceType == "aws_iam_openid_connect_provider" })
}

// canonicalPolicy normalizes the IAM policy document of an attribute, and records a problem if it is not JSON.
func (b *block) canonicalPolicy(attribute, document string) string {
	policy, err := topology.CanonicalPolicy(document)
	if err != nil {
		b.reportUnsupportedValue(attribute)
		return ""
	}
	return policy
}

func convertInstanceProfile(b *block) topology.Resource {
	return topology.InstanceProfile{
		Name:      b.resourceName(),
		Role:      b.refAttr("role", nil),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

func (c *config) sharedInstanceProfile(name string) topology.Ref {
	return c.addResource(topology.InstanceProfile{Name: name, Ownership: topology.Shared})
}

func convertOIDCProvider(b *block) topology.Resource {
	return topology.OIDCProvider{
		Issuer:      b.stringAttr("url"),
		ClientIDs:   sortedCopy(b.stringsAttr("client_id_list")),
		Thumbprints: sortedCopy(b.stringsAttr("thumbprint_list")),
		Tags:        b.tags(),
		Ownership:   topology.Owned,
	}
}
