package actual

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/topology"
)

// observeInstanceProfiles asks for the profiles that are wanted or given.
func observeInstanceProfiles(ctx context.Context, o *observation) error {
	return o.askForProfiles(ctx, slices.Concat(o.wanted(topology.KindInstanceProfile), o.shared[topology.KindInstanceProfile]))
}

// observeProfilesOfRoles asks for those named like a role that was found: a profile of ours
// never outlives its role, which AWS keeps as long as a profile holds it.
func observeProfilesOfRoles(ctx context.Context, o *observation) error {
	asked := slices.Concat(o.wanted(topology.KindInstanceProfile), o.shared[topology.KindInstanceProfile])
	var names []string
	for _, r := range o.roles.found {
		if name := aws.ToString(r.RoleName); !accountRole(name, o.scope.Cluster) && !slices.Contains(asked, name) {
			names = append(names, name)
		}
	}
	return o.askForProfiles(ctx, names)
}

func (o *observation) askForProfiles(ctx context.Context, names []string) error {
	profiles, err := existing(ctx, names, func(ctx context.Context, name string) (*iamtypes.InstanceProfile, error) {
		out, err := o.clients.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &name})
		if err != nil {
			return nil, err
		}
		return out.InstanceProfile, nil
	})
	o.profiles = distinct(append(o.profiles, profiles...), func(p iamtypes.InstanceProfile) *string { return p.InstanceProfileName })
	return err
}

func convertInstanceProfiles(o *observation) {
	if o.isUnreadable(topology.KindInstanceProfile) {
		for _, name := range o.wanted(topology.KindInstanceProfile) {
			o.add(name, topology.InstanceProfile{Name: name, Ownership: topology.Shared})
		}
		return
	}
	for _, p := range o.profiles {
		name := aws.ToString(p.InstanceProfileName)
		tags := iamTags(p.Tags)
		role := o.named(topology.KindIAMRole, aws.ToString(first(p.Roles).RoleName))
		switch {
		case o.isShared(topology.KindInstanceProfile, name):
			o.add(name, topology.InstanceProfile{Name: name, Role: topology.Given(aws.ToString(first(p.Roles).RoleName)), Tags: tags, Ownership: topology.Shared})
		case o.owns(tags):
			o.add(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Owned})
		case o.belongsToOthers(topology.KindInstanceProfile, name):
			o.add(name, topology.InstanceProfile{Name: name, Role: role, Tags: tags, Ownership: topology.Shared})
		default:
			o.addLeftover(candidate{topology.KindInstanceProfile, name, tags, aws.ToTime(p.CreateDate)}, foreignName)
		}
	}
}
