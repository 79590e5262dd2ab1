package actual

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// orphanedRoleResponses has the service account roles that are no longer in the manifest. Their policies are not read, because
// these roles can only be deleted.
type orphanedRoleResponses struct {
	names []string
	found []iamtypes.Role
}

// observeOrphanedRoleNames finds the service account roles that are no longer in the manifest. IAM has no filter for this, so
// it lists all roles of the account, which is slow and takes one call per 1000 roles. It skips clusters without an OIDC
// provider, because these roles need the provider and are deleted before it.
func observeOrphanedRoleNames(ctx context.Context, o *discovery) error {
	if !o.mayHaveOIDCProvider() || o.isUnreadable(topology.KindIAMRole) {
		return nil
	}

	pages := iam.NewListRolesPaginator(o.clients.IAM, &iam.ListRolesInput{MaxItems: page1000})
	roles, err := awsapi.CollectPages(ctx, pages, func(p *iam.ListRolesOutput) []iamtypes.Role { return p.Roles })
	for _, r := range roles {
		name := aws.ToString(r.RoleName)
		if isServiceAccountRole(name, o.scope.Cluster) && !slices.Contains(o.roleNames(), name) {
			o.orphanedRoles.names = append(o.orphanedRoles.names, name)
		}
	}
	return err
}

// isServiceAccountRole reports whether name has the form that kops uses for the cluster's service account roles:
// NAME.NAMESPACE.sa.CLUSTER. For a name that kops truncated to IAM's length limit, a matching prefix is enough, because the
// role's tags are checked later.
func isServiceAccountRole(name, cluster string) bool {
	_, owner, ok := strings.Cut(name, ".sa.")
	if !ok || owner == cluster {
		return ok
	}

	hashStart := strings.LastIndex(owner, "-")
	return hashStart >= 0 && topology.IsTruncatedIAMName(name) && strings.HasPrefix(cluster, owner[:hashStart])
}

func observeOrphanedRoles(ctx context.Context, o *discovery) (err error) {
	o.orphanedRoles.found, err = fetchExisting(ctx, o.orphanedRoles.names, o.getRole)
	return err
}

func convertOrphanedRoles(o *discovery) {
	for _, r := range o.orphanedRoles.found {
		if o.hasOwnershipTags(iamTags(r.Tags)) {
			o.addRole(r)
		}
	}
}

func (o *discovery) getRole(ctx context.Context, name string) (*iamtypes.Role, error) {
	out, err := o.clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &name})
	if err != nil {
		return nil, err
	}
	return out.Role, nil
}
