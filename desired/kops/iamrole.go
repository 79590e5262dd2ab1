package main

import (
	"cmp"
	"regexp"
	"slices"

	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup/awstasks"

	"github.com/quorate/quorate/topology"
)

// provider finds the ARN of an OIDC provider, which ends as its reference is printed.
var provider = regexp.MustCompile(`arn:[a-z-]+:iam::[0-9]*:(oidc-provider/[^"]+)`)

// iamRole has its policies, which are tasks of their own.
func (ts tasks) iamRole(t *awstasks.IAMRole) (topology.IAMRole, error) {
	role := topology.IAMRole{
		Name: fi.ValueOf(t.Name), PermissionsBoundary: fi.ValueOf(t.PermissionsBoundary), Tags: t.Tags, Ownership: topology.Owned,
	}
	trust, err := fi.ResourceAsString(t.RolePolicyDocument)
	if err != nil {
		return role, err
	}
	// Without enableAWSOIDCProvider the provider is the operator's, and its ARN stays as it is.
	if found := provider.FindStringSubmatch(trust); found != nil && len(all[*awstasks.IAMOIDCProvider](ts)) > 0 {
		trust = provider.ReplaceAllString(trust, "$1")
		if err := role.Provider.UnmarshalText([]byte(found[1])); err != nil {
			return role, err
		}
	}
	if role.TrustPolicy, err = topology.CanonicalPolicy(trust); err != nil {
		return role, err
	}
	for _, p := range all[*awstasks.IAMRolePolicy](ts) {
		if p.Role == nil || fi.ValueOf(p.Role.Name) != role.Name {
			continue
		}
		if p.ExternalPolicies != nil {
			role.ManagedPolicies = append(role.ManagedPolicies, *p.ExternalPolicies...)
		}
		if p.PolicyDocument == nil {
			continue
		}
		document, err := fi.ResourceAsString(p.PolicyDocument)
		if err != nil {
			return role, err
		}
		if document != "" {
			role.InlinePolicies = append(role.InlinePolicies, topology.InlinePolicy{Name: fi.ValueOf(p.Name), Document: document})
		}
	}
	slices.SortFunc(role.InlinePolicies, func(a, b topology.InlinePolicy) int { return cmp.Compare(a.Name, b.Name) })
	role.ManagedPolicies = slices.Compact(sorted(role.ManagedPolicies))
	return role, nil
}
