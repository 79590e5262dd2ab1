package discovery

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type iamRoleResponses struct {
	found []iamtypes.Role
	// inline has the inline policies, and managed the ARNs of the attached ones. Both are keyed by role name.
	inline  map[string][]inlinePolicy
	managed map[string][]string
}

// inlinePolicy is an inline policy of a role. document is still URL-encoded, as IAM returns it.
type inlinePolicy struct{ name, document string }

// roleNames returns the names of the desired roles and of kops's standard instance roles. Roles are read by name, because IAM
// cannot filter by tag.
func (o *discovery) roleNames() []string {
	names := o.wantedNames(topology.KindIAMRole)
	for _, prefix := range []string{"masters", "nodes", "bastions", "apiservers"} {
		names = append(names, topology.IAMName(prefix+"."+o.scope.Cluster))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func observeIAMRoles(ctx context.Context, o *discovery) (err error) {
	o.roles.found, err = fetchExisting(ctx, o.roleNames(), o.getRole)
	return err
}

func (o *discovery) getRole(ctx context.Context, name string) (*iamtypes.Role, error) {
	out, err := o.clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &name})
	if err != nil {
		return nil, fmt.Errorf("read IAM role %s: %w", name, err)
	}
	return out.Role, nil
}

// observePolicyNames lists the inline and attached policies of the cluster's roles.
func observePolicyNames(ctx context.Context, o *discovery) error {
	roles := o.clusterRoleNames()
	return awsapi.RunConcurrently(
		func() (err error) {
			o.roles.inline, err = fetchByKey(ctx, roles, o.listInlinePolicies)
			return err
		},
		func() (err error) {
			o.roles.managed, err = fetchByKey(ctx, roles, o.listAttachedPolicyARNs)
			return err
		},
	)
}

// clusterRoleNames returns the names of the observed roles that belong to the cluster.
func (o *discovery) clusterRoleNames() []string {
	var names []string
	for _, role := range o.roles.found {
		if o.isClusterRole(role) {
			names = append(names, aws.ToString(role.RoleName))
		}
	}
	return names
}

// isClusterRole reports whether the cluster owns a role, or uses it but leaves it to another tool.
func (o *discovery) isClusterRole(role iamtypes.Role) bool {
	return o.hasOwnershipTags(iamTags(role.Tags)) || o.isExternallyManaged(topology.KindIAMRole, aws.ToString(role.RoleName))
}

// listInlinePolicies returns the inline policies of a role, without their documents.
func (o *discovery) listInlinePolicies(ctx context.Context, role string) ([]inlinePolicy, error) {
	pages := iam.NewListRolePoliciesPaginator(o.clients.IAM, &iam.ListRolePoliciesInput{RoleName: &role, MaxItems: page1000})
	names, err := awsapi.CollectPages(ctx, pages, func(p *iam.ListRolePoliciesOutput) []string { return p.PolicyNames })
	if err != nil {
		return nil, fmt.Errorf("list the inline policies of IAM role %s: %w", role, err)
	}

	var policies []inlinePolicy
	for _, name := range names {
		policies = append(policies, inlinePolicy{name: name})
	}
	return policies, nil
}

func (o *discovery) listAttachedPolicyARNs(ctx context.Context, role string) ([]string, error) {
	pages := iam.NewListAttachedRolePoliciesPaginator(o.clients.IAM, &iam.ListAttachedRolePoliciesInput{
		RoleName: &role,
		MaxItems: page1000,
	})
	policies, err := awsapi.CollectPages(ctx, pages, func(p *iam.ListAttachedRolePoliciesOutput) []iamtypes.AttachedPolicy {
		return p.AttachedPolicies
	})
	if err != nil {
		return nil, fmt.Errorf("list the attached policies of IAM role %s: %w", role, err)
	}
	return awsapi.MapToStrings(policies, func(policy iamtypes.AttachedPolicy) *string { return policy.PolicyArn }), nil
}

// observeInlinePolicies reads the documents of the inline policies that the previous round has listed.
func observeInlinePolicies(ctx context.Context, o *discovery) (err error) {
	o.roles.inline, err = fetchByKey(ctx, o.clusterRoleNames(), o.readInlinePolicies)
	return err
}

func (o *discovery) readInlinePolicies(ctx context.Context, role string) ([]inlinePolicy, error) {
	return awsapi.MapConcurrently(ctx, o.roles.inline[role], func(ctx context.Context, policy inlinePolicy) (inlinePolicy, error) {
		out, err := o.clients.IAM.GetRolePolicy(ctx, &iam.GetRolePolicyInput{RoleName: &role, PolicyName: &policy.name})
		if err != nil {
			return inlinePolicy{}, fmt.Errorf("read policy %s of IAM role %s: %w", policy.name, role, err)
		}

		policy.document = aws.ToString(out.PolicyDocument)
		return policy, nil
	})
}

// convertIAMRoles adds the roles that the cluster owns, or that another tool manages for it, to the observed resources, and
// reports the rest as unmanaged. If IAM denies reading roles, it assumes that the desired ones exist.
func convertIAMRoles(o *discovery) {
	if o.isUnreadable(topology.KindIAMRole) {
		for _, name := range o.wantedNames(topology.KindIAMRole) {
			o.addResource(name, topology.IAMRole{Name: name, Ownership: topology.Shared})
		}
		return
	}

	for _, role := range o.roles.found {
		if o.isClusterRole(role) {
			o.addRole(role)
			continue
		}

		untagged := candidate{
			kind:    topology.KindIAMRole,
			id:      aws.ToString(role.RoleName),
			tags:    iamTags(role.Tags),
			created: aws.ToTime(role.CreateDate),
		}
		o.addLeftover(untagged, reasonUntagged)
	}
}

// addRole adds a role and its policies to the observed resources. Without the cluster's tags, it counts as not owned.
func (o *discovery) addRole(found iamtypes.Role) {
	name := aws.ToString(found.RoleName)
	trust, provider, err := o.trustPolicy(found)
	if err != nil {
		o.addParseError("the trust policy of IAM role "+name, err)
		return
	}

	role := topology.IAMRole{
		Name:                name,
		TrustPolicy:         trust,
		Provider:            provider,
		InlinePolicies:      o.inlinePolicies(name),
		ManagedPolicies:     slices.Sorted(slices.Values(o.roles.managed[name])),
		PermissionsBoundary: aws.ToString(valueOrZero(found.PermissionsBoundary).PermissionsBoundaryArn),
		Tags:                iamTags(found.Tags),
		Ownership:           topology.Owned,
	}
	if !o.hasOwnershipTags(role.Tags) {
		role.Ownership = topology.Shared
	}

	o.addResource(name, role)
}

// trustPolicy returns a role's canonical trust policy. If the policy trusts an OIDC provider of the cluster, the provider's ARN
// is replaced by its reference, which is also returned.
func (o *discovery) trustPolicy(role iamtypes.Role) (policy string, provider topology.Ref, err error) {
	policy, err = decodePolicy(aws.ToString(role.AssumeRolePolicyDocument))
	if err != nil {
		return "", topology.Ref{}, err
	}

	for _, found := range o.oidcProviders.found {
		ref, inTopology := o.refs[found.arn]
		quotedARN := strconv.Quote(found.arn)
		if inTopology && strings.Contains(policy, quotedARN) {
			return strings.ReplaceAll(policy, quotedARN, strconv.Quote(ref.String())), ref, nil
		}
	}
	return policy, topology.Ref{}, nil
}

// inlinePolicies returns the inline policies of a role in canonical form, sorted by name.
func (o *discovery) inlinePolicies(role string) []topology.InlinePolicy {
	var policies []topology.InlinePolicy
	for _, policy := range o.roles.inline[role] {
		document, err := decodePolicy(policy.document)
		if err != nil {
			o.addParseError("policy "+policy.name+" of IAM role "+role, err)
			continue
		}
		if policy.name == role && o.zone.id != "" { // kops names its policy after the role; users write the others
			document = topology.WithoutZone(document, o.zone.id)
		}
		policies = append(policies, topology.InlinePolicy{Name: policy.name, Document: document})
	}

	slices.SortFunc(policies, func(a, b topology.InlinePolicy) int { return strings.Compare(a.Name, b.Name) })
	return policies
}

// decodePolicy converts a policy document from IAM to canonical form. IAM URL-encodes documents according to RFC 3986, so a
// plus sign must not be decoded as a space.
func decodePolicy(encoded string) (string, error) {
	text, err := url.PathUnescape(encoded)
	if err != nil {
		return "", err
	}
	return topology.CanonicalPolicy(text)
}
