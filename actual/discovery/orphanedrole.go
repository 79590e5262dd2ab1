package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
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
	if err != nil {
		return fmt.Errorf("list the account's IAM roles: %w", err)
	}

	for _, role := range roles {
		name := aws.ToString(role.RoleName)
		if isServiceAccountRole(name, o.scope.Cluster) && !slices.Contains(o.roleNames(), name) {
			o.orphanedRoles.names = append(o.orphanedRoles.names, name)
		}
	}
	return nil
}

// isServiceAccountRole reports whether name has the form that kops uses for the cluster's service account roles:
// NAME.NAMESPACE.sa.CLUSTER. For a name that kops truncated to IAM's length limit, a matching prefix is enough, because the
// role's tags are checked later.
func isServiceAccountRole(name, cluster string) bool {
	_, owner, ok := strings.Cut(name, ".sa.")
	if !ok {
		return false
	}
	if owner == cluster {
		return true
	}

	hashStart := strings.LastIndex(owner, "-")
	return hashStart >= 0 && topology.IsTruncatedIAMName(name) && strings.HasPrefix(cluster, owner[:hashStart])
}

func observeOrphanedRoles(ctx context.Context, o *discovery) (err error) {
	o.orphanedRoles.found, err = fetchExisting(ctx, o.orphanedRoles.names, o.getRole)
	return err
}

// convertOrphanedRoles adds the roles that have the cluster's tags to the observed resources, so that the plan can delete them.
func convertOrphanedRoles(o *discovery) {
	for _, role := range o.orphanedRoles.found {
		if o.hasOwnershipTags(iamTags(role.Tags)) {
			o.addRole(role)
		}
	}
}
