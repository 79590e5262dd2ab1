package discovery

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/topology"
)

// observeInstanceProfiles reads the desired instance profiles, and the existing ("shared") ones that the manifest names.
func observeInstanceProfiles(ctx context.Context, o *discovery) error {
	return o.readProfiles(ctx, o.profileNamesInManifest())
}

func (o *discovery) profileNamesInManifest() []string {
	return slices.Concat(o.wantedNames(topology.KindInstanceProfile), o.shared[topology.KindInstanceProfile])
}

// observeProfilesOfRoles reads the remaining profiles that are named after an observed instance role. This finds every profile
// of the cluster, because AWS does not delete a role while a profile contains it.
func observeProfilesOfRoles(ctx context.Context, o *discovery) error {
	alreadyRead := o.profileNamesInManifest()

	var names []string
	for _, role := range o.roles.found {
		name := aws.ToString(role.RoleName)
		if !isServiceAccountRole(name, o.scope.Cluster) && !slices.Contains(alreadyRead, name) {
			names = append(names, name)
		}
	}
	return o.readProfiles(ctx, names)
}

// readProfiles adds those of the named profiles that exist to o.profiles.
func (o *discovery) readProfiles(ctx context.Context, names []string) error {
	profiles, err := fetchExisting(ctx, names, o.getProfile)
	if err != nil {
		return err
	}

	nameOf := func(profile iamtypes.InstanceProfile) *string { return profile.InstanceProfileName }
	o.profiles = uniqueByID(append(o.profiles, profiles...), nameOf)
	return nil
}

func (o *discovery) getProfile(ctx context.Context, name string) (*iamtypes.InstanceProfile, error) {
	out, err := o.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &name})
	if err != nil {
		return nil, fmt.Errorf("read instance profile %s: %w", name, err)
	}
	return out.InstanceProfile, nil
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
		roleName := aws.ToString(firstOrZero(profile.Roles).RoleName)
		role := o.refByName(topology.KindIAMRole, roleName)

		switch {
		case o.isShared(topology.KindInstanceProfile, name):
			o.addResource(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Shared})
		case o.hasOwnershipTags(tags):
			o.addResource(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Owned})
		case o.isExternallyManaged(topology.KindInstanceProfile, name):
			o.addResource(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Shared})
		default:
			untagged := candidate{kind: topology.KindInstanceProfile, id: name, tags: tags, created: aws.ToTime(profile.CreateDate)}
			o.addLeftover(untagged, reasonUntagged)
		}
	}
}
