package resource

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// iamRoles returns the handler for IAM roles. A role's ID is its name.
func (e env) iamRoles() kindHandler {
	r := iamRoles{e}
	return newKindHandler(handler[topology.IAMRole]{
		create:     r.create,
		adopt:      r.adopt,
		updateTags: r.updateTags,
		// Each updater grants before it revokes, so that instances never lose a permission that they are meant to keep.
		updaters: []fieldUpdater[topology.IAMRole]{
			{
				fields: []string{"trustPolicy", "provider"},
				update: r.setTrustPolicy,
			},
			{
				fields: []string{"permissionsBoundary"},
				update: r.setBoundary,
			},
			{
				fields:      []string{"inlinePolicies"},
				update:      r.setInlinePolicies,
				afterCreate: true,
			},
			{
				fields:      []string{"managedPolicies"},
				update:      r.setManagedPolicies,
				afterCreate: true,
			},
		},
		remove: r.remove,
		inUse:  usedBy("an instance profile"),
	})
}

type iamRoles struct{ env }

func (r iamRoles) create(ctx context.Context, t task[topology.IAMRole]) (string, error) {
	_, err := r.clients.IAM.CreateRole(ctx, &iam.CreateRoleInput{
		RoleName:                 &t.want.Name,
		AssumeRolePolicyDocument: trustPolicy(t),
		PermissionsBoundary:      awsapi.StringOrNil(t.want.PermissionsBoundary),
		Tags:                     iamTags(t.want.Tags),
	})
	if err != nil {
		return "", requeueIfPrincipalUnknown(t.want, err)
	}
	return t.want.Name, nil
}

// adopt is called when the desired name is taken. It returns the name if the cluster owns the existing role.
func (r iamRoles) adopt(ctx context.Context, t task[topology.IAMRole], conflict error) (string, error) {
	out, err := r.clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &t.want.Name})
	if err != nil {
		return "", RequeueIfBusy(err, NotVisibleYet("the role"))
	}
	if !hasIAMOwnershipTag(r.cluster, out.Role.Tags) {
		return "", foreignNameError(t.want.Ref(), conflict)
	}
	return t.want.Name, nil
}

// trustPolicy returns the role's trust policy, with the reference to its OIDC provider replaced by the provider's ARN.
func trustPolicy(t task[topology.IAMRole]) *string {
	policy := t.want.TrustPolicy
	if arn := t.idOf(t.want.Provider); arn != nil {
		policy = strings.ReplaceAll(policy, strconv.Quote(t.want.Provider.String()), strconv.Quote(*arn))
	}
	return &policy
}

func (r iamRoles) setTrustPolicy(ctx context.Context, t task[topology.IAMRole]) error {
	_, err := r.clients.IAM.UpdateAssumeRolePolicy(ctx, &iam.UpdateAssumeRolePolicyInput{RoleName: &t.id, PolicyDocument: trustPolicy(t)})
	return requeueIfPrincipalUnknown(t.want, err)
}

// requeueIfPrincipalUnknown turns an "invalid principal" error into a wait error if the role trusts the cluster's OIDC provider, which may
// not have propagated yet. For any other role, the error means that the policy is wrong.
func requeueIfPrincipalUnknown(role topology.IAMRole, err error) error {
	if !role.Provider.IsZero() && awscall.IsUnknownPrincipal(err) {
		return &condition.WaitError{Reason: NotVisibleYet("the new OIDC provider"), Refused: true}
	}
	return err
}

func (r iamRoles) setBoundary(ctx context.Context, t task[topology.IAMRole]) error {
	if t.want.PermissionsBoundary == "" {
		_, err := r.clients.IAM.DeleteRolePermissionsBoundary(ctx, &iam.DeleteRolePermissionsBoundaryInput{RoleName: &t.id})
		return err
	}

	_, err := r.clients.IAM.PutRolePermissionsBoundary(ctx, &iam.PutRolePermissionsBoundaryInput{
		RoleName:            &t.id,
		PermissionsBoundary: &t.want.PermissionsBoundary,
	})
	return err
}

// setInlinePolicies writes the new and changed inline policies, and then deletes the unwanted ones. It fills in the ID of the
// cluster's hosted zone where a policy refers to it.
func (r iamRoles) setInlinePolicies(ctx context.Context, t task[topology.IAMRole]) error {
	changed := slices.DeleteFunc(slices.Clone(t.want.InlinePolicies), func(p topology.InlinePolicy) bool {
		// A document that cannot be parsed counts as changed, so that IAM reports what is wrong with it.
		canonical, err := topology.CanonicalPolicy(p.Document)
		return err == nil && slices.Contains(t.have.InlinePolicies, topology.InlinePolicy{Name: p.Name, Document: canonical})
	})

	// In this order, topology.RetainedPolicy is written first.
	slices.SortFunc(changed, func(a, b topology.InlinePolicy) int { return strings.Compare(a.Name, b.Name) })
	for _, policy := range changed {
		if topology.NeedsZone(policy.Document) {
			zone, err := RequireID(t.ids, topology.HostedZoneRef(r.cluster))
			if err != nil {
				return err
			}
			policy.Document = topology.WithZone(policy.Document, zone)
		}

		_, err := r.clients.IAM.PutRolePolicy(ctx, &iam.PutRolePolicyInput{
			RoleName:       &t.id,
			PolicyName:     &policy.Name,
			PolicyDocument: &policy.Document,
		})
		if err != nil {
			return fmt.Errorf("write the inline policy %s: %w", policy.Name, err)
		}
	}

	return r.deleteInlinePolicies(ctx, t.id, lists.Subtract(policyNames(t.have), policyNames(t.want)))
}

func policyNames(r topology.IAMRole) []string {
	return awsapi.MapToStrings(r.InlinePolicies, func(p topology.InlinePolicy) *string { return &p.Name })
}

func (r iamRoles) deleteInlinePolicies(ctx context.Context, role string, names []string) error {
	for _, name := range names {
		_, err := r.clients.IAM.DeleteRolePolicy(ctx, &iam.DeleteRolePolicyInput{RoleName: &role, PolicyName: &name})
		if err != nil && !awscall.IsNotFound(err) {
			return fmt.Errorf("delete the inline policy %s: %w", name, err)
		}
	}
	return nil
}

func (r iamRoles) setManagedPolicies(ctx context.Context, t task[topology.IAMRole]) error {
	for _, arn := range lists.Subtract(t.want.ManagedPolicies, t.have.ManagedPolicies) {
		if _, err := r.clients.IAM.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: &t.id, PolicyArn: &arn}); err != nil {
			return fmt.Errorf("attach %s: %w", arn, err)
		}
	}

	return r.detachPolicies(ctx, t.id, lists.Subtract(t.have.ManagedPolicies, t.want.ManagedPolicies))
}

func (r iamRoles) detachPolicies(ctx context.Context, role string, policies []string) error {
	for _, arn := range policies {
		_, err := r.clients.IAM.DetachRolePolicy(ctx, &iam.DetachRolePolicyInput{RoleName: &role, PolicyArn: &arn})
		if err != nil && !awscall.IsNotFound(err) {
			return fmt.Errorf("detach %s: %w", arn, err)
		}
	}
	return nil
}

func (r iamRoles) updateTags(ctx context.Context, role string, tags tagChange) error {
	if len(tags.set) > 0 {
		_, err := r.clients.IAM.TagRole(ctx, &iam.TagRoleInput{RoleName: &role, Tags: iamTags(tags.set)})
		if err != nil {
			return err
		}
	}

	if len(tags.drop) == 0 {
		return nil
	}
	_, err := r.clients.IAM.UntagRole(ctx, &iam.UntagRoleInput{RoleName: &role, TagKeys: tags.drop})
	return err
}

// remove strips the role of all its current policies, including any that Quorate did not add, and then deletes it. AWS refuses
// to delete a role that has policies.
func (r iamRoles) remove(ctx context.Context, t task[topology.IAMRole]) error {
	attachedPages := iam.NewListAttachedRolePoliciesPaginator(r.clients.IAM, &iam.ListAttachedRolePoliciesInput{RoleName: &t.id})
	attached, err := awsapi.CollectPages(ctx, attachedPages, func(page *iam.ListAttachedRolePoliciesOutput) []string {
		return awsapi.MapToStrings(page.AttachedPolicies, func(policy iamtypes.AttachedPolicy) *string { return policy.PolicyArn })
	})
	if err != nil {
		return fmt.Errorf("find the managed policies to detach: %w", err)
	}
	if err := r.detachPolicies(ctx, t.id, attached); err != nil {
		return err
	}

	inlinePages := iam.NewListRolePoliciesPaginator(r.clients.IAM, &iam.ListRolePoliciesInput{RoleName: &t.id})
	inline, err := awsapi.CollectPages(ctx, inlinePages, func(page *iam.ListRolePoliciesOutput) []string { return page.PolicyNames })
	if err != nil {
		return fmt.Errorf("find the inline policies to delete: %w", err)
	}
	if err := r.deleteInlinePolicies(ctx, t.id, inline); err != nil {
		return err
	}

	_, err = r.clients.IAM.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: &t.id})
	return err
}

func iamTags(tags topology.Tags) []iamtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) iamtypes.Tag { return iamtypes.Tag{Key: key, Value: value} })
}

func hasIAMOwnershipTag(cluster string, tags []iamtypes.Tag) bool {
	return slices.ContainsFunc(tags, func(t iamtypes.Tag) bool { return isOwnershipTag(cluster, t.Key, t.Value) })
}
