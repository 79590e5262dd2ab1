package resource

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var profileNotPropagated = NotVisibleYet("the new profile or its role")

// instanceProfiles returns the handler for IAM instance profiles. A profile's ID is its name.
func (e env) instanceProfiles() kindHandler {
	p := instanceProfiles{e}
	return newKindHandler(handler[topology.InstanceProfile]{
		create:     p.create,
		adopt:      p.adopt,
		updateTags: p.updateTags,
		updaters: []fieldUpdater[topology.InstanceProfile]{
			{
				fields: []string{"role"},
				update: p.changeRole,
			},
		},
		remove:   p.remove,
		notReady: profileNotPropagated,
		inUse:    usedBy("a role"),
	})
}

type instanceProfiles struct{ env }

// create creates the profile and adds its role. Once the profile exists, it returns its name even with an error.
func (p instanceProfiles) create(ctx context.Context, t task[topology.InstanceProfile]) (string, error) {
	_, err := p.clients.IAM.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{
		InstanceProfileName: &t.want.Name,
		Tags:                iamTags(t.want.Tags),
	})
	if err != nil {
		return "", err
	}

	err = p.setRole(ctx, t.want, nil, aws.ToString(t.idOf(t.want.Role)))
	return t.want.Name, err
}

// adopt is called when the desired name is taken. If the cluster owns that profile, it sets the role, which may still be missing,
// and returns the name even if that fails.
func (p instanceProfiles) adopt(ctx context.Context, t task[topology.InstanceProfile], conflict error) (string, error) {
	out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.want.Name})
	if err != nil {
		return "", fmt.Errorf("check who owns the existing profile: %w", err)
	}
	if !hasIAMOwnershipTag(p.cluster, out.InstanceProfile.Tags) {
		return "", foreignNameError(t.want.Ref(), conflict)
	}

	err = p.changeRole(ctx, t)
	return t.want.Name, err
}

// remove removes the profile's role first, because AWS refuses to delete a profile that has one.
func (p instanceProfiles) remove(ctx context.Context, t task[topology.InstanceProfile]) error {
	out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.have.Name})
	if err != nil {
		return fmt.Errorf("find the role to remove: %w", err)
	}
	if err := p.removeRoles(ctx, t.have, out.InstanceProfile.Roles); err != nil {
		return err
	}

	_, err = p.clients.IAM.DeleteInstanceProfile(ctx, &iam.DeleteInstanceProfileInput{InstanceProfileName: &t.have.Name})
	return err
}

// changeRole reads the profile's current role, and replaces it if it is not the desired one.
func (p instanceProfiles) changeRole(ctx context.Context, t task[topology.InstanceProfile]) error {
	out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.want.Name})
	if err != nil {
		return fmt.Errorf("read the current role: %w", err)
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

	_, err := p.clients.IAM.AddRoleToInstanceProfile(ctx, &iam.AddRoleToInstanceProfileInput{
		InstanceProfileName: &want.Name,
		RoleName:            &role,
	})
	if awscall.Code(err) == "LimitExceeded" {
		// An earlier request succeeded but its response was lost, or another client added a role first.
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the instance profile already has a role"))
	}
	return RequeueIfBusy(err, profileNotPropagated)
}

func (p instanceProfiles) removeRoles(ctx context.Context, profile topology.InstanceProfile, roles []iamtypes.Role) error {
	for _, role := range roles {
		_, err := p.clients.IAM.RemoveRoleFromInstanceProfile(ctx, &iam.RemoveRoleFromInstanceProfileInput{
			InstanceProfileName: &profile.Name,
			RoleName:            role.RoleName,
		})
		if err != nil && !awscall.IsNotFound(err) {
			return err
		}
	}
	return nil
}

func (p instanceProfiles) updateTags(ctx context.Context, profile string, tags tagChange) error {
	if len(tags.set) > 0 {
		_, err := p.clients.IAM.TagInstanceProfile(ctx, &iam.TagInstanceProfileInput{InstanceProfileName: &profile, Tags: iamTags(tags.set)})
		if err != nil {
			return err
		}
	}

	if len(tags.drop) == 0 {
		return nil
	}
	_, err := p.clients.IAM.UntagInstanceProfile(ctx, &iam.UntagInstanceProfileInput{InstanceProfileName: &profile, TagKeys: tags.drop})
	return err
}
