package actual

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type hostedZoneAnswers struct {
	// id and name are those of the cluster's zone; empty if it keeps no records, or
	// if there is no such zone.
	id, name string
	// lack says why there is no such zone.
	lack condition.Condition
	// networks see the zone if it is private.
	networks []dnstypes.VPC
}

// observeHostedZone finds the zone that the cluster's records are in, if it has any.
func observeHostedZone(ctx context.Context, o *observation) error {
	wanted := o.scope.Zone
	if wanted.IsZero() {
		return nil
	}
	if wanted.IsID() {
		return o.observeZoneByID(ctx, wanted.Name)
	}
	names := []string{wanted.Name}
	if wanted.Enclosing {
		names = enclosing(wanted.Name)
	}
	zones, err := o.zonesNamed(ctx, names)
	if err != nil {
		return err
	}
	o.zone.choose(wanted, names, zones)
	return nil
}

func (o *observation) observeZoneByID(ctx context.Context, id string) error {
	out, err := o.clients.Route53.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &id})
	if awsapi.NotFound(err) {
		o.zone.lack = condition.Of(condition.HostedZoneUnknown, "id", id)
		return nil
	}
	if err != nil {
		return err
	}
	if isPrivate(*out.HostedZone) != o.scope.Zone.Private {
		o.zone.lack = condition.Of(condition.HostedZoneVisibility, "id", id, "kind", visibility(o.scope.Zone))
		return nil
	}
	o.zone.take(*out.HostedZone)
	o.zone.networks = out.VPCs
	return nil
}

// enclosing lists the names of the zones that a name may be in, in Route 53's order.
func enclosing(name string) []string {
	if _, parent, below := strings.Cut(name, "."); below {
		return append(enclosing(parent), name)
	}
	return []string{name}
}

// zonesNamed lists all zones of some names, which stand in Route 53's order, and some
// more. As a page holds a hundred zones, it is mostly one call.
func (o *observation) zonesNamed(ctx context.Context, names []string) ([]dnstypes.HostedZone, error) {
	var found []dnstypes.HostedZone
	listed := "" // all zones before it are in found
	for _, name := range names {
		in := &route53.ListHostedZonesByNameInput{DNSName: aws.String(name), MaxItems: page100}
		for listed <= awsapi.DNSOrder(name) {
			out, err := o.clients.Route53.ListHostedZonesByName(ctx, in)
			if err != nil {
				return nil, err
			}
			found = append(found, out.HostedZones...)
			if !out.IsTruncated {
				return distinct(found, zoneKey), nil
			}
			listed = awsapi.DNSOrder(aws.ToString(out.NextDNSName))
			in.DNSName = out.NextDNSName
			in.HostedZoneId = out.NextHostedZoneId
		}
	}
	return distinct(found, zoneKey), nil
}

func zoneKey(z dnstypes.HostedZone) *string { return z.Id }

// choose takes the zone with the longest of the names. Of two, none is taken.
func (a *hostedZoneAnswers) choose(wanted topology.HostedZone, names []string, zones []dnstypes.HostedZone) {
	fit := slices.DeleteFunc(zones, func(z dnstypes.HostedZone) bool {
		return isPrivate(z) != wanted.Private || !slices.Contains(names, zoneName(z))
	})
	slices.SortFunc(fit, func(x, y dnstypes.HostedZone) int {
		return cmp.Or(cmp.Compare(len(zoneName(y)), len(zoneName(x))), cmp.Compare(zoneIDOf(x), zoneIDOf(y)))
	})
	kind := visibility(wanted)
	switch {
	case len(fit) == 0 && wanted.Enclosing:
		a.lack = condition.Of(condition.NoHostedZoneFits, "kind", kind, "name", wanted.Name)
	case len(fit) == 0:
		a.lack = condition.Of(condition.HostedZoneMissing, "kind", kind, "name", wanted.Name)
	case len(fit) > 1 && zoneName(fit[0]) == zoneName(fit[1]):
		a.lack = condition.Of(condition.HostedZoneAmbiguous, "one", zoneIDOf(fit[0]), "other", zoneIDOf(fit[1]), "kind", kind, "name", zoneName(fit[0]))
	default:
		a.take(fit[0])
	}
}

func (a *hostedZoneAnswers) take(z dnstypes.HostedZone) { a.id, a.name = zoneIDOf(z), zoneName(z) }

func zoneName(z dnstypes.HostedZone) string { return strings.TrimSuffix(aws.ToString(z.Name), ".") }

func zoneIDOf(z dnstypes.HostedZone) string {
	return strings.TrimPrefix(aws.ToString(z.Id), "/hostedzone/")
}

func isPrivate(z dnstypes.HostedZone) bool { return z.Config != nil && z.Config.PrivateZone }

func visibility(z topology.HostedZone) string {
	if z.Private {
		return "private"
	}
	return "public"
}

func convertHostedZone(o *observation) {
	ref := topology.HostedZoneRef(o.scope.Cluster)
	if o.zone.lack.Code != "" {
		o.lack(ref, o.zone.lack)
	}
	if o.zone.id != "" {
		o.bindings[ref] = o.zone.id
	}
}
