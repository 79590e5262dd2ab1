package access

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

// ReadProfileRoles returns the ARNs of the roles in the existing instance profiles that a cluster's manifests name. It calls AWS only
// if they name one.
func (p *Provider) ReadProfileRoles(ctx context.Context, cluster desired.Cluster) (roles []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestCheckTimeout)
	defer cancel()

	for _, profile := range topology.Of[topology.InstanceProfile](cluster.Topology) {
		if profile.Ownership != topology.Shared {
			continue
		}

		opened, err := p.clusterClients(ctx, cluster)
		if err != nil {
			return nil, fmt.Errorf("connect to AWS: %w", err)
		}

		out, err := opened.reader.IAM.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: &profile.Name})
		if err != nil {
			return nil, fmt.Errorf("read the instance profile %s: %w", profile.Name, err)
		}

		for _, role := range out.InstanceProfile.Roles {
			roles = append(roles, aws.ToString(role.Arn))
		}
	}
	return roles, nil
}
