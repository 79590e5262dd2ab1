package resource

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// zoneAssociations returns the handler for associations between the cluster's private hosted zone and a VPC. The ID is "<zone
// ID>/<VPC ID>". Associations are never updated: a different VPC is a different association.
func (e env) zoneAssociations() kindHandler {
	z := zoneAssociations{e}
	return newKindHandler(handler[topology.ZoneAssociation]{
		create:   z.create,
		adopt:    z.adopt,
		remove:   z.remove,
		notReady: NotVisibleYet("the new VPC"),
		inUse:    BusyWith("the association"),
	})
}

type zoneAssociations struct{ env }

func (z zoneAssociations) create(ctx context.Context, t task[topology.ZoneAssociation]) (string, error) {
	zone, vpc, err := z.zoneAndVPC(t, t.want)
	if err != nil {
		return "", err
	}

	_, err = z.clients.Route53.AssociateVPCWithHostedZone(ctx, &route53.AssociateVPCWithHostedZoneInput{HostedZoneId: &zone, VPC: vpc})
	if err != nil {
		return "", err
	}
	return zone + "/" + aws.ToString(vpc.VPCId), nil
}

// zoneAndVPC returns the hosted zone ID and the VPC of an association.
func (z zoneAssociations) zoneAndVPC(t task[topology.ZoneAssociation], a topology.ZoneAssociation) (string, *dnstypes.VPC, error) {
	zone, err := RequireID(t.ids, topology.HostedZoneRef(z.cluster))
	if err != nil {
		return "", nil, err
	}

	region := dnstypes.VPCRegion(z.clients.Route53.Options().Region)
	return zone, &dnstypes.VPC{VPCId: t.idOf(a.VPC), VPCRegion: region}, nil
}

// adopt is called when Route 53 reports a conflict. It returns the association's ID if the VPC is already associated with this
// zone. Otherwise the conflict is with another zone of the same name, which is an error.
func (z zoneAssociations) adopt(ctx context.Context, t task[topology.ZoneAssociation], conflict error) (string, error) {
	zone, vpc, err := z.zoneAndVPC(t, t.want)
	if err != nil {
		return "", err
	}

	out, err := z.clients.Route53.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &zone})
	if err != nil {
		return "", fmt.Errorf("read the zone's VPCs: %w", err)
	}
	if slices.ContainsFunc(out.VPCs, func(v dnstypes.VPC) bool { return aws.ToString(v.VPCId) == *vpc.VPCId }) {
		return zone + "/" + *vpc.VPCId, nil
	}

	return "", fmt.Errorf("the VPC %s is associated with another private zone of the same name; "+
		"disassociate it, or choose that zone with dnsZone: %w", *vpc.VPCId, conflict)
}

// remove disassociates the VPC from the zone, unless it is the zone's last VPC, which AWS refuses to remove. That is harmless:
// once the VPC is deleted, no VPC resolves the zone.
func (z zoneAssociations) remove(ctx context.Context, t task[topology.ZoneAssociation]) error {
	zone, vpc, err := z.zoneAndVPC(t, t.have)
	if err != nil {
		return err
	}

	_, err = z.clients.Route53.DisassociateVPCFromHostedZone(ctx, &route53.DisassociateVPCFromHostedZoneInput{
		HostedZoneId: &zone,
		VPC:          vpc,
	})
	if awscall.Code(err) == "LastVPCAssociation" {
		return nil
	}
	return err
}
