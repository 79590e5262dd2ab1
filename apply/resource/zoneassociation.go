package resource

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Associations of zones are bound to ZONE/VPC. Another network is another association.
func (e env) zoneAssociations() row {
	z := zoneAssociations{e}
	return handled(handler[topology.ZoneAssociation]{
		make: func(ctx context.Context, t task[topology.ZoneAssociation]) (string, error) {
			zone, vpc, err := z.ends(t, t.want)
			if err == nil {
				_, err = e.clients.Route53.AssociateVPCWithHostedZone(ctx, &route53.AssociateVPCWithHostedZoneInput{HostedZoneId: &zone, VPC: vpc})
			}
			return zone + "/" + aws.ToString(vpc.VPCId), err
		},
		takeUp: z.takeUp, remove: z.remove,
		late: NotKnown("the new network"), inUse: BusyWith("the association"),
	})
}

type zoneAssociations struct{ env }

// ends are the zone and the network of an association.
func (z zoneAssociations) ends(t task[topology.ZoneAssociation], a topology.ZoneAssociation) (zone string, vpc *dnstypes.VPC, err error) {
	zone, err = RequireID(t.ids, topology.HostedZoneRef(z.cluster))
	return zone, &dnstypes.VPC{VPCId: t.idOf(a.VPC), VPCRegion: dnstypes.VPCRegion(z.clients.Route53.Options().Region)}, err
}

// takeUp tells whether the network sees this zone already, or another of its name.
func (z zoneAssociations) takeUp(ctx context.Context, t task[topology.ZoneAssociation], conflict error) (string, error) {
	zone, vpc, err := z.ends(t, t.want)
	if err != nil {
		return "", err
	}
	out, err := z.clients.Route53.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &zone})
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(out.VPCs, func(v dnstypes.VPC) bool { return aws.ToString(v.VPCId) == *vpc.VPCId }) {
		return zone + "/" + *vpc.VPCId, nil
	}
	return "", fmt.Errorf("the network %s is associated with another private zone of the same name; disassociate it, or choose that zone with dnsZone: %w", *vpc.VPCId, conflict)
}

// remove leaves the last network of a zone in place, as AWS does not let it go: when
// the network is deleted, no network sees the zone, which is harmless.
func (z zoneAssociations) remove(ctx context.Context, t task[topology.ZoneAssociation]) error {
	zone, vpc, err := z.ends(t, t.have)
	if err != nil {
		return err
	}
	_, err = z.clients.Route53.DisassociateVPCFromHostedZone(ctx, &route53.DisassociateVPCFromHostedZoneInput{HostedZoneId: &zone, VPC: vpc})
	if err != nil && awsapi.Code(err) == "LastVPCAssociation" {
		return nil
	}
	return err
}
