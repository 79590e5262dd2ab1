package actual

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type iamRoleResponses struct {
	found    []iamtypes.Role
	policies []inlinePolicy
	managed  map[string][]string // ARNs by role name
}

// inlinePolicy is an inline policy of a role. document is still URL-encoded, as IAM returns it.
type inlinePolicy struct{ role, name, document string }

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

// observePolicyNames lists the inline and attached policies of the cluster's roles.
func observePolicyNames(ctx context.Context, o *discovery) error {
	type request struct {
		role string
		list func(ctx context.Context, role string) ([]string, error)
	}

	var requests []request // two per role: inline policies, then attached policies
	for _, role := range o.clusterRoleNames() {
		requests = append(requests, request{role, o.listInlinePolicyNames}, request{role, o.listAttachedPolicyARNs})
	}
	responses, err := awsapi.MapConcurrently(ctx, requests, func(ctx context.Context, r request) ([]string, error) {
		return r.list(ctx, r.role)
	})

	o.roles.managed = map[string][]string{}
	for i := 0; i < len(requests); i += 2 {
		role := requests[i].role
		for _, policy := range responses[i] {
			o.roles.policies = append(o.roles.policies, inlinePolicy{role: role, name: policy})
		}
		o.roles.managed[role] = responses[i+1]
	}
	return err
}

// clusterRoleNames returns the names of the observed roles that the cluster owns, or that it uses but does not manage.
func (o *discovery) clusterRoleNames() []string {
	var names []string
	for _, r := range o.roles.found {
		if o.hasOwnershipTags(iamTags(r.Tags)) || o.isExternallyManaged(topology.KindIAMRole, aws.ToString(r.RoleName)) {
			names = append(names, aws.ToString(r.RoleName))
		}
	}
	return names
}

func (o *discovery) listInlinePolicyNames(ctx context.Context, role string) ([]string, error) {
	pages := iam.NewListRolePoliciesPaginator(o.clients.IAM, &iam.ListRolePoliciesInput{RoleName: &role, MaxItems: page1000})
	return awsapi.CollectPages(ctx, pages, func(p *iam.ListRolePoliciesOutput) []string { return p.PolicyNames })
}

func (o *discovery) listAttachedPolicyARNs(ctx context.Context, role string) ([]string, error) {
	pages := iam.NewListAttachedRolePoliciesPaginator(o.clients.IAM, &iam.ListAttachedRolePoliciesInput{RoleName: &role, MaxItems: page1000})
	return awsapi.CollectPages(ctx, pages, func(p *iam.ListAttachedRolePoliciesOutput) []string {
		return awsapi.MapToStrings(p.AttachedPolicies, func(a iamtypes.AttachedPolicy) *string { return a.PolicyArn })
	})
}

func observeInlinePolicies(ctx context.Context, o *discovery) (err error) {
	o.roles.policies, err = awsapi.MapConcurrently(ctx, o.roles.policies, func(ctx context.Context, p inlinePolicy) (inlinePolicy, error) {
		out, err := o.clients.IAM.GetRolePolicy(ctx, &iam.GetRolePolicyInput{RoleName: &p.role, PolicyName: &p.name})
		if err == nil {
			p.document = aws.ToString(out.PolicyDocument)
		}
		return p, err
	})
	return err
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

	for _, r := range o.roles.found {
		name := aws.ToString(r.RoleName)
		tags := iamTags(r.Tags)
		if !o.hasOwnershipTags(tags) && !o.isExternallyManaged(topology.KindIAMRole, name) {
			o.addLeftover(candidate{topology.KindIAMRole, name, tags, aws.ToTime(r.CreateDate)}, reasonUntagged)
			continue
		}
		o.addRole(r)
	}
}

// addRole adds a role and its policies to the observed resources. Without the cluster's tags, it counts as not owned.
func (o *discovery) addRole(found iamtypes.Role) {
	name := aws.ToString(found.RoleName)
	trust, provider, err := o.trustPolicy(found)
	o.recordParseError("the trust policy of "+name, err)

	role := topology.IAMRole{
		Name:            name,
		TrustPolicy:     trust,
		Provider:        provider,
		InlinePolicies:  o.inlinePolicies(name),
		ManagedPolicies: slices.Sorted(slices.Values(o.roles.managed[name])),
		Tags:            iamTags(found.Tags),
		Ownership:       topology.Owned,
	}
	if !o.hasOwnershipTags(role.Tags) {
		role.Ownership = topology.Shared
	}
	if found.PermissionsBoundary != nil {
		role.PermissionsBoundary = aws.ToString(found.PermissionsBoundary.PermissionsBoundaryArn)
	}

	o.addResource(name, role)
}

// trustPolicy returns a role's canonical trust policy. If the policy trusts an OIDC provider of the cluster, the provider's ARN
// is replaced by its reference, which is also returned.
func (o *discovery) trustPolicy(r iamtypes.Role) (policy string, provider topology.Ref, err error) {
	policy, err = decodePolicy(aws.ToString(r.AssumeRolePolicyDocument))
	for _, p := range o.oidcProviders.found {
		ref, inTopology := o.refs[p.arn]
		if arn := strconv.Quote(p.arn); inTopology && strings.Contains(policy, arn) {
			return strings.ReplaceAll(policy, arn, strconv.Quote(ref.String())), ref, err
		}
	}
	return policy, topology.Ref{}, err
}

// reasonUntagged tells the user why Quorate does not manage a resource that has its kops name but lacks the cluster's tags.
const reasonUntagged = "it has a name that kops gives, but not the cluster's tags; add them to have it adopted, leave it to its owner with quorate.dev/lifecycle-overrides, or remove it"

// inlinePolicies returns the inline policies of a role in canonical form, sorted by name.
func (o *discovery) inlinePolicies(role string) []topology.InlinePolicy {
	var policies []topology.InlinePolicy
	for _, p := range o.roles.policies {
		if p.role != role {
			continue
		}

		document, err := decodePolicy(p.document)
		o.recordParseError("policy "+p.name+" of "+role, err)
		if p.name == role && o.zone.id != "" { // kops names its policy after the role; users write the others
			document = topology.WithoutZone(document, o.zone.id)
		}
		policies = append(policies, topology.InlinePolicy{Name: p.name, Document: document})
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
