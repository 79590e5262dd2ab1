package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/quorate/quorate/internal/topology"
)

// observeZoneAssociations reads the VPCs that a private zone is associated with, unless finding the zone already returned them.
func observeZoneAssociations(ctx context.Context, o *discovery) error {
	if o.zone.id == "" || !o.scope.Zone.Private || len(o.zone.vpcs) > 0 {
		return nil
	}

	out, err := o.clients.Route53.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &o.zone.id})
	if err != nil {
		return fmt.Errorf("read the VPCs of hosted zone %s: %w", o.zone.name, err)
	}

	o.zone.vpcs = out.VPCs
	return nil
}

// convertZoneAssociations adds the zone's association with the cluster's VPC to the observed resources. The cluster owns the
// association only if it owns the VPC, because the VPC's other users may rely on it.
func convertZoneAssociations(o *discovery) {
	for _, network := range o.zone.vpcs {
		vpc, known := o.resources[o.refByID(network.VPCId)]
		if !known {
			continue
		}

		id := o.zone.id + "/" + aws.ToString(network.VPCId)
		o.addResource(id, topology.ZoneAssociation{
			Zone:      o.scope.Zone,
			VPC:       vpc.Ref(),
			Ownership: topology.OwnershipOf(vpc),
		})
	}
}
