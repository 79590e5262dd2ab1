package resource

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func (e env) iamRoles() row {
	r := iamRoles{e}
	return handled(handler[topology.IAMRole]{
		make: func(ctx context.Context, t task[topology.IAMRole]) (string, error) {
			_, err := r.clients.IAM.CreateRole(ctx, &iam.CreateRoleInput{
				RoleName: &t.want.Name, AssumeRolePolicyDocument: trustPolicy(t),
				PermissionsBoundary: awsapi.Present(t.want.PermissionsBoundary), Tags: iamTags(t.want.Tags),
			})
			return t.want.Name, awaitPrincipal(t.want, err)
		},
		takeUp: func(ctx context.Context, t task[topology.IAMRole], conflict error) (string, error) {
			out, err := r.clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &t.want.Name})
			if err != nil {
				return "", WaitIfBusy(err, NotShown("the role"))
			}
			if !ownsIAM(r.cluster, out.Role.Tags) {
				return "", foreignNameError(t.want.Ref(), conflict)
			}
			return t.want.Name, nil
		},
		tag: r.tag,
		// It grants before it revokes, so that no instance loses a permission that it has and shall have.
		fields: []field[topology.IAMRole]{
			{"trustPolicy provider", r.setTrust, later}, {"permissionsBoundary", r.setBoundary, later},
			{"inlinePolicies", r.setInline, always}, {"managedPolicies", r.setManaged, always},
		},
		remove: r.remove, inUse: usedBy("an instance profile"),
	})
}

type iamRoles struct{ env }

// trustPolicy is the policy as IAM takes it: with the ARN of the provider that the role
// trusts.
func trustPolicy(t task[topology.IAMRole]) *string {
	policy := t.want.TrustPolicy
	if arn := t.idOf(t.want.Provider); arn != nil {
		policy = strings.ReplaceAll(policy, strconv.Quote(t.want.Provider.String()), strconv.Quote(*arn))
	}
	return &policy
}

func (r iamRoles) setTrust(ctx context.Context, t task[topology.IAMRole]) error {
	_, err := r.clients.IAM.UpdateAssumeRolePolicy(ctx, &iam.UpdateAssumeRolePolicyInput{RoleName: &t.id, PolicyDocument: trustPolicy(t)})
	return awaitPrincipal(t.want, err)
}

// awaitPrincipal waits while IAM does not accept the cluster's OIDC provider as a principal. Any other principal that IAM
// refuses is an error of the policy.
func awaitPrincipal(role topology.IAMRole, err error) error {
	if !role.Provider.IsZero() && awsapi.UnknownPrincipal(err) {
		return &condition.WaitError{Reason: NotKnown("the new OIDC provider"), Refused: true}
	}
	return err
}

func (r iamRoles) setBoundary(ctx context.Context, t task[topology.IAMRole]) error {
	if t.want.PermissionsBoundary == "" {
		_, err := r.clients.IAM.DeleteRolePermissionsBoundary(ctx, &iam.DeleteRolePermissionsBoundaryInput{RoleName: &t.id})
		return err
	}
	_, err := r.clients.IAM.PutRolePermissionsBoundary(ctx, &iam.PutRolePermissionsBoundaryInput{RoleName: &t.id, PermissionsBoundary: &t.want.PermissionsBoundary})
	return err
}

// setInline writes the id of the cluster's zone where a policy mentions it.
func (r iamRoles) setInline(ctx context.Context, t task[topology.IAMRole]) error {
	for _, policy := range missing(t.want.InlinePolicies, t.have.InlinePolicies) {
		if topology.NeedsZone(policy.Document) {
			zone, err := RequireID(t.ids, topology.HostedZoneRef(r.cluster))
			if err != nil {
				return err
			}
			policy.Document = topology.WithZone(policy.Document, zone)
		}
		if _, err := r.clients.IAM.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: &t.id, PolicyName: &policy.Name, PolicyDocument: &policy.Document}); err != nil {
			return err
		}
	}
	return r.deletePolicies(ctx, t.id, missing(policyNames(t.have), policyNames(t.want)))
}

func policyNames(r topology.IAMRole) []string {
	return awsapi.Texts(r.InlinePolicies, func(p topology.InlinePolicy) *string { return &p.Name })
}

// missing lists what of the first list the second has not.
func missing[T comparable](of, in []T) []T {
	return slices.DeleteFunc(slices.Clone(of), func(v T) bool { return slices.Contains(in, v) })
}

func (r iamRoles) deletePolicies(ctx context.Context, role string, names []string) error {
	for _, name := range names {
		_, err := r.clients.IAM.DeleteRolePolicy(ctx, &iam.DeleteRolePolicyInput{RoleName: &role, PolicyName: &name})
		if err != nil && !awsapi.NotFound(err) {
			return err
		}
	}
	return nil
}

func (r iamRoles) setManaged(ctx context.Context, t task[topology.IAMRole]) error {
	for _, arn := range missing(t.want.ManagedPolicies, t.have.ManagedPolicies) {
		if _, err := r.clients.IAM.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: &t.id, PolicyArn: &arn}); err != nil {
			return err
		}
	}
	return r.detach(ctx, t.id, missing(t.have.ManagedPolicies, t.want.ManagedPolicies))
}

func (r iamRoles) detach(ctx context.Context, role string, policies []string) error {
	for _, arn := range policies {
		_, err := r.clients.IAM.DetachRolePolicy(ctx, &iam.DetachRolePolicyInput{RoleName: &role, PolicyArn: &arn})
		if err != nil && !awsapi.NotFound(err) {
			return err
		}
	}
	return nil
}

func (r iamRoles) tag(ctx context.Context, role string, tags tagChange) error {
	return retag(ctx, tags, r.clients.IAM.TagRole, &iam.TagRoleInput{RoleName: &role, Tags: iamTags(tags.set)},
		r.clients.IAM.UntagRole, &iam.UntagRoleInput{RoleName: &role, TagKeys: tags.drop})
}

// remove first strips the role of whatever it has now: AWS deletes no role that holds
// policies, ours or not.
func (r iamRoles) remove(ctx context.Context, t task[topology.IAMRole]) error {
	attached, err := awsapi.All(ctx, iam.NewListAttachedRolePoliciesPaginator(r.clients.IAM, &iam.ListAttachedRolePoliciesInput{RoleName: &t.id}), func(p *iam.ListAttachedRolePoliciesOutput) []string {
		return awsapi.Texts(p.AttachedPolicies, func(a iamtypes.AttachedPolicy) *string { return a.PolicyArn })
	})
	if err == nil {
		err = r.detach(ctx, t.id, attached)
	}
	if err != nil {
		return err
	}
	inline, err := awsapi.All(ctx, iam.NewListRolePoliciesPaginator(r.clients.IAM, &iam.ListRolePoliciesInput{RoleName: &t.id}), func(p *iam.ListRolePoliciesOutput) []string { return p.PolicyNames })
	if err == nil {
		err = r.deletePolicies(ctx, t.id, inline)
	}
	if err == nil {
		_, err = r.clients.IAM.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: &t.id})
	}
	return err
}

func iamTags(tags topology.Tags) []iamtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) iamtypes.Tag { return iamtypes.Tag{Key: key, Value: value} })
}

func ownsIAM(cluster string, tags []iamtypes.Tag) bool {
	return slices.ContainsFunc(tags, func(t iamtypes.Tag) bool { return owns(cluster, t.Key, t.Value) })
}
