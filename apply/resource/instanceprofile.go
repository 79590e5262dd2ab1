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

var profileNew = NotKnown("the new profile or its role")

func (e env) instanceProfiles() row {
	p := instanceProfiles{e}
	return handled(handler[topology.InstanceProfile]{
		make: func(ctx context.Context, t task[topology.InstanceProfile]) (string, error) {
			_, err := p.clients.IAM.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{InstanceProfileName: &t.want.Name, Tags: iamTags(t.want.Tags)})
			if err != nil {
				return "", err
			}
			return t.want.Name, p.setRole(ctx, t.want, nil, aws.ToString(t.idOf(t.want.Role)))
		},
		// A profile of ours gets the role if it lacks it.
		takeUp: func(ctx context.Context, t task[topology.InstanceProfile], conflict error) (string, error) {
			out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.want.Name})
			if err != nil {
				return "", err
			}
			if !ownsIAM(p.cluster, out.InstanceProfile.Tags) {
				return "", foreignNameError(t.want.Ref(), conflict)
			}
			return t.want.Name, p.changeRole(ctx, t)
		},
		tag:    p.tag,
		fields: []field[topology.InstanceProfile]{{"role", p.changeRole, later}},
		remove: func(ctx context.Context, t task[topology.InstanceProfile]) error {
			out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.have.Name})
			if err == nil {
				err = p.takeOut(ctx, t.have, out.InstanceProfile.Roles)
			}
			if err == nil {
				_, err = p.clients.IAM.DeleteInstanceProfile(ctx, &iam.DeleteInstanceProfileInput{InstanceProfileName: &t.have.Name})
			}
			return err
		},
		late: profileNew, inUse: usedBy("a role"),
	})
}

type instanceProfiles struct{ env }

func (p instanceProfiles) changeRole(ctx context.Context, t task[topology.InstanceProfile]) error {
	out, err := p.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &t.want.Name})
	if err != nil {
		return err
	}
	return p.setRole(ctx, t.want, out.InstanceProfile.Roles, aws.ToString(t.idOf(t.want.Role)))
}

// setRole leaves the profile with the wanted role alone; AWS lets it hold one.
func (p instanceProfiles) setRole(ctx context.Context, want topology.InstanceProfile, holds []iamtypes.Role, role string) error {
	if slices.ContainsFunc(holds, func(attached iamtypes.Role) bool { return aws.ToString(attached.RoleName) == role }) {
		return nil
	}
	if err := p.takeOut(ctx, want, holds); err != nil {
		return err
	}
	_, err := p.clients.IAM.AddRoleToInstanceProfile(ctx, &iam.AddRoleToInstanceProfileInput{InstanceProfileName: &want.Name, RoleName: &role})
	if awsapi.Code(err) == "LimitExceeded" {
		// The answer to an earlier try was lost, or another caller was faster.
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the instance profile already has a role"))
	}
	return WaitIfBusy(err, profileNew)
}

func (p instanceProfiles) takeOut(ctx context.Context, profile topology.InstanceProfile, roles []iamtypes.Role) error {
	for _, role := range roles {
		_, err := p.clients.IAM.RemoveRoleFromInstanceProfile(ctx, &iam.RemoveRoleFromInstanceProfileInput{InstanceProfileName: &profile.Name, RoleName: role.RoleName})
		if err != nil && !awsapi.NotFound(err) {
			return err
		}
	}
	return nil
}

func (p instanceProfiles) tag(ctx context.Context, profile string, tags tagChange) error {
	return retag(ctx, tags, p.clients.IAM.TagInstanceProfile, &iam.TagInstanceProfileInput{InstanceProfileName: &profile, Tags: iamTags(tags.set)},
		p.clients.IAM.UntagInstanceProfile, &iam.UntagInstanceProfileInput{InstanceProfileName: &profile, TagKeys: tags.drop})
}
