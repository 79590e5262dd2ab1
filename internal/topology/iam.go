package topology

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// IAMRole is an IAM role with its inline and attached policies.
type IAMRole struct {
	Name string `json:"name"`
	// TrustPolicy defines who may assume the role, as normalized JSON ([CanonicalPolicy]). The ARN of Provider is replaced by
	// oidc-provider/ISSUER, because the ARN contains the account ID.
	TrustPolicy string `json:"trustPolicy"`
	// Provider is the OIDC provider that a service account's role trusts. It is zero for instance roles.
	Provider Ref `json:"provider,omitzero"`
	// InlinePolicies is sorted by name.
	InlinePolicies []InlinePolicy `json:"inlinePolicies"`
	// ManagedPolicies are ARNs, sorted; a role in AWS with any other policy attached counts as different.
	ManagedPolicies []string `json:"managedPolicies"`
	// PermissionsBoundary is an ARN, or empty.
	PermissionsBoundary string    `json:"permissionsBoundary,omitempty"`
	Tags                Tags      `json:"tags"`
	Ownership           Ownership `json:"ownership"`
}

// InlinePolicy is a policy that is embedded in a role.
type InlinePolicy struct {
	Name string `json:"name"`
	// Document is the policy as JSON. One that kops generated need not be normalized. It is written to AWS verbatim so that kops
	// sees no difference either.
	Document string `json:"document"`
}

func (r IAMRole) Ref() Ref { return Ref{Kind: KindIAMRole, Name: r.Name} }

// RetainedPolicy is the inline policy that keeps, during a rollout, the permissions that only old nodes need. Its name sorts before
// those of kops's policies.
const RetainedPolicy = "QuorateOldNodes"

// CanonicalPolicy normalizes an IAM policy document, so that equivalent documents can be compared as strings. It sorts keys and
// the lists that IAM treats as sets, and unwraps single-element lists. Statements keep their order. Lists in conditions are
// left alone, because kops writes some with one element and IAM returns documents as they were written. It returns an error if
// the document is not JSON.
func CanonicalPolicy(document string) (string, error) {
	var policy any
	if err := json.Unmarshal([]byte(document), &policy); err != nil {
		return "", fmt.Errorf("policy is not JSON: %w", err)
	}

	canonical, err := json.Marshal(canonicalValue(policy, ""))
	if err != nil {
		return "", fmt.Errorf("encode the policy: %w", err)
	}
	return string(canonical), nil
}

// canonicalValue normalizes a decoded JSON value in place. key is the object key that v is stored under, or "".
func canonicalValue(v any, key string) any {
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			if name == "Condition" {
				continue
			}
			v[name] = canonicalValue(member, name)
		}
	case []any:
		return canonicalList(v, key)
	}
	return v
}

// canonicalList sorts a list, or unwraps its only element. Statement stays a list in its original order: IAM accepts both
// forms, and users expect to see a list.
func canonicalList(list []any, key string) any {
	for i := range list {
		list[i] = canonicalValue(list[i], "")
	}

	if key == "Statement" {
		return list
	}
	if len(list) == 1 {
		return list[0]
	}

	slices.SortFunc(list, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return list
}

// InstanceProfile is an IAM instance profile.
type InstanceProfile struct {
	// Name is the profile's name, also for a shared one: an existing profile that the cluster does not own.
	Name string `json:"name"`
	// Role is the profile's IAM role. For a shared profile, it is the role's AWS name ([Given]) if the profile was read from AWS,
	// and zero if it comes from the manifests.
	Role      Ref       `json:"role,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (p InstanceProfile) Ref() Ref { return Ref{Kind: KindInstanceProfile, Name: p.Name} }

// OIDCProvider makes IAM trust the tokens that a cluster issues to its service accounts.
type OIDCProvider struct {
	// Issuer is the HTTPS URL in the tokens' issuer claim.
	Issuer string `json:"issuer"`
	// ClientIDs are the allowed token audiences, sorted.
	ClientIDs []string `json:"clientIDs"`
	// Thumbprints are SHA-1 fingerprints of the issuer's certificate authorities, in
	// lower-case hexadecimal, sorted.
	Thumbprints []string  `json:"thumbprints"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

// IsIAM reports whether resources of the kind belong to IAM, and so to no region.
func (k Kind) IsIAM() bool {
	return k == KindIAMRole || k == KindInstanceProfile || k == KindOIDCProvider
}

// OIDCProviderRef returns the reference for an issuer's provider. Its name is the issuer URL without the scheme, as in the
// provider's ARN.
func OIDCProviderRef(issuer string) Ref {
	return Ref{Kind: KindOIDCProvider, Name: strings.TrimPrefix(issuer, "https://")}
}

func (p OIDCProvider) Ref() Ref { return OIDCProviderRef(p.Issuer) }

var s3Region = regexp.MustCompile(`\b(s3\.(?:dualstack\.)?)[a-z0-9-]+(\.amazonaws\.)`)

// WithWildcardRegion replaces the region in an S3 issuer URL with *, because a manifest does not specify a bucket's region.
func WithWildcardRegion(issuer string) string { return s3Region.ReplaceAllString(issuer, "$1*$2") }
