package actual

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/topology"
)

// observeInstanceProfiles reads the desired instance profiles, and the existing ("shared") ones that the manifest names.
func observeInstanceProfiles(ctx context.Context, o *discovery) error {
	return o.readProfiles(ctx, slices.Concat(o.wantedNames(topology.KindInstanceProfile), o.shared[topology.KindInstanceProfile]))
}

// observeProfilesOfRoles reads the remaining profiles that are named after an observed instance role. This finds every profile
// of the cluster, because AWS does not delete a role while a profile contains it.
func observeProfilesOfRoles(ctx context.Context, o *discovery) error {
	alreadyRead := slices.Concat(o.wantedNames(topology.KindInstanceProfile), o.shared[topology.KindInstanceProfile])
	var names []string
	for _, r := range o.roles.found {
		if name := aws.ToString(r.RoleName); !isServiceAccountRole(name, o.scope.Cluster) && !slices.Contains(alreadyRead, name) {
			names = append(names, name)
		}
	}
	return o.readProfiles(ctx, names)
}

func (o *discovery) readProfiles(ctx context.Context, names []string) error {
	profiles, err := fetchExisting(ctx, names, func(ctx context.Context, name string) (*iamtypes.InstanceProfile, error) {
		out, err := o.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &name})
		if err != nil {
			return nil, err
		}
		return out.InstanceProfile, nil
	})

	o.profiles = uniqueByID(append(o.profiles, profiles...), func(p iamtypes.InstanceProfile) *string { return p.InstanceProfileName })
	return err
}

// convertInstanceProfiles adds the profiles that the cluster owns or uses to the observed resources, and reports the rest as
// unmanaged. If IAM denies reading profiles, it assumes that the desired ones exist.
func convertInstanceProfiles(o *discovery) {
	if o.isUnreadable(topology.KindInstanceProfile) {
		for _, name := range o.wantedNames(topology.KindInstanceProfile) {
			o.addResource(name, topology.InstanceProfile{Name: name, Ownership: topology.Shared})
		}
		return
	}

	for _, profile := range o.profiles {
		name := aws.ToString(profile.InstanceProfileName)
		tags := iamTags(profile.Tags)
		role := o.refByName(topology.KindIAMRole, aws.ToString(firstOrZero(profile.Roles).RoleName))

		switch {
		case o.isShared(topology.KindInstanceProfile, name):
			o.addResource(name, topology.InstanceProfile{
				Name:      name,
				Role:      topology.Given(aws.ToString(firstOrZero(profile.Roles).RoleName)),
				Tags:      tags,
				Ownership: topology.Shared,
			})
		case o.hasOwnershipTags(tags):
			o.addResource(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Owned})
		case o.isExternallyManaged(topology.KindInstanceProfile, name):
			o.addResource(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Shared})
		default:
			o.addLeftover(candidate{topology.KindInstanceProfile, name, tags, aws.ToTime(profile.CreateDate)}, reasonUntagged)
		}
	}
}
