package topology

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
