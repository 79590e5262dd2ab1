package resource

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var profileNotPropagated = NotVisibleYet("the new profile or its role")

// instanceProfiles returns the handler for IAM instance profiles. A profile's ID is its name.
func (e env) instanceProfiles() kindHandler {
	p := instanceProfiles{e}
	return newKindHandler(handler[topology.InstanceProfile]{
		create: func(ctx context.Context, t task[topology.InstanceProfile]) (string, error) {
			_, err := p.clients.IAM.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{
				InstanceProfileName: &t.want.Name,
				Tags:                iamTags(t.want.Tags),
			})
			if err != nil {
				return "", err
			}
			return t.want.Name, p.setRole(ctx, t.want, nil, aws.ToString(t.idOf(t.want.Role)))
		},
		// An existing profile that the cluster owns may still lack its role.
		adopt: func(ctx context.Context, t task[topology.InstanceProfile], conflict error) (string, error) {
			out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.want.Name})
			if err != nil {
				return "", err
			}
			if !hasIAMOwnershipTag(p.cluster, out.InstanceProfile.Tags) {
				return "", foreignNameError(t.want.Ref(), conflict)
			}
			return t.want.Name, p.changeRole(ctx, t)
		},
		updateTags: p.updateTags,
		fields:     []fieldUpdater[topology.InstanceProfile]{{"role", p.changeRole, onChange}},
		remove: func(ctx context.Context, t task[topology.InstanceProfile]) error {
			out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.have.Name})
			if err == nil {
				err = p.removeRoles(ctx, t.have, out.InstanceProfile.Roles)
			}
			if err == nil {
				_, err = p.clients.IAM.DeleteInstanceProfile(ctx, &iam.DeleteInstanceProfileInput{InstanceProfileName: &t.have.Name})
			}
			return err
		},
		notReady: profileNotPropagated,
		inUse:    usedBy("a role"),
	})
}

type instanceProfiles struct{ env }

// changeRole reads the profile's current role, and replaces it if it is not the desired one.
func (p instanceProfiles) changeRole(ctx context.Context, t task[topology.InstanceProfile]) error {
	out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.want.Name})
	if err != nil {
		return err
	}
	return p.setRole(ctx, t.want, out.InstanceProfile.Roles, aws.ToString(t.idOf(t.want.Role)))
}

// setRole makes role the profile's only role. It removes any other role first, because AWS allows only one.
func (p instanceProfiles) setRole(ctx context.Context, want topology.InstanceProfile, current []iamtypes.Role, role string) error {
	if slices.ContainsFunc(current, func(attached iamtypes.Role) bool { return aws.ToString(attached.RoleName) == role }) {
		return nil
	}

	if err := p.removeRoles(ctx, want, current); err != nil {
		return err
	}

	_, err := p.clients.IAM.AddRoleToInstanceProfile(ctx, &iam.AddRoleToInstanceProfileInput{InstanceProfileName: &want.Name, RoleName: &role})
	if awsapi.Code(err) == "LimitExceeded" {
		// An earlier request succeeded but its response was lost, or another client added a role first.
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the instance profile already has a role"))
	}
	return WaitIfBusy(err, profileNotPropagated)
}

func (p instanceProfiles) removeRoles(ctx context.Context, profile topology.InstanceProfile, roles []iamtypes.Role) error {
	for _, role := range roles {
		_, err := p.clients.IAM.RemoveRoleFromInstanceProfile(ctx, &iam.RemoveRoleFromInstanceProfileInput{
			InstanceProfileName: &profile.Name,
			RoleName:            role.RoleName,
		})
		if err != nil && !awsapi.IsNotFound(err) {
			return err
		}
	}
	return nil
}

func (p instanceProfiles) updateTags(ctx context.Context, profile string, tags tagChange) error {
	return applyTagChange(ctx, tags,
		p.clients.IAM.TagInstanceProfile, &iam.TagInstanceProfileInput{InstanceProfileName: &profile, Tags: iamTags(tags.set)},
		p.clients.IAM.UntagInstanceProfile, &iam.UntagInstanceProfileInput{InstanceProfileName: &profile, TagKeys: tags.drop})
}
