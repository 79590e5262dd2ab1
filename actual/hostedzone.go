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

type hostedZoneResponses struct {
	// id and name identify the cluster's zone. They are empty if the cluster has no DNS records or no zone matches.
	id, name string
	// problem is the reason why no zone matches.
	problem condition.Condition
	// vpcs are the VPCs that a private zone is associated with.
	vpcs []dnstypes.VPC
}

// observeHostedZone finds the hosted zone that the manifest selects, if any.
func observeHostedZone(ctx context.Context, o *discovery) error {
	wanted := o.scope.Zone
	if wanted.IsZero() {
		return nil
	}
	if wanted.IsID() {
		return o.observeZoneByID(ctx, wanted.Name)
	}

	names := []string{wanted.Name}
	if wanted.Enclosing {
		names = enclosingDomains(wanted.Name)
	}
	zones, err := o.listZonesByName(ctx, names)
	if err != nil {
		return err
	}

	o.zone.selectZone(wanted, names, zones)
	return nil
}

func (o *discovery) observeZoneByID(ctx context.Context, id string) error {
	out, err := o.clients.Route53.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &id})
	if awsapi.IsNotFound(err) {
		o.zone.problem = condition.Of(condition.ReferenceNotFound, "kind", "hosted zone", "id", id, "where", "this account", "field", "dnsZone")
		return nil
	}
	if err != nil {
		return err
	}

	if isPrivate(*out.HostedZone) != o.scope.Zone.Private {
		o.zone.problem = condition.Of(condition.HostedZoneVisibility, "id", id, "kind", zoneVisibility(o.scope.Zone))
		return nil
	}

	o.zone.setZone(*out.HostedZone)
	o.zone.vpcs = out.VPCs
	return nil
}

// enclosingDomains returns name and all of its parent domains, shortest first, which is Route 53's sort order.
func enclosingDomains(name string) []string {
	if _, parent, hasParent := strings.Cut(name, "."); hasParent {
		return append(enclosingDomains(parent), name)
	}
	return []string{name}
}

// listZonesByName returns all zones with the given names, along with the other zones on the same pages. names must be in Route
// 53's sort order. A page has 100 zones, so this usually takes one call.
func (o *discovery) listZonesByName(ctx context.Context, names []string) ([]dnstypes.HostedZone, error) {
	var found []dnstypes.HostedZone
	listedUpTo := "" // all zones that sort before this are in found
	for _, name := range names {
		in := &route53.ListHostedZonesByNameInput{DNSName: aws.String(name), MaxItems: page100}
		for listedUpTo <= awsapi.DNSSortKey(name) {
			out, err := o.clients.Route53.ListHostedZonesByName(ctx, in)
			if err != nil {
				return nil, err
			}

			found = append(found, out.HostedZones...)
			if !out.IsTruncated {
				return uniqueByID(found, zoneKey), nil
			}

			listedUpTo = awsapi.DNSSortKey(aws.ToString(out.NextDNSName))
			in.DNSName = out.NextDNSName
			in.HostedZoneId = out.NextHostedZoneId
		}
	}
	return uniqueByID(found, zoneKey), nil
}

func zoneKey(z dnstypes.HostedZone) *string { return z.Id }

// selectZone selects the zone that has the wanted visibility and the longest of the names. If there is no such zone, or more
// than one, it records a problem instead.
func (a *hostedZoneResponses) selectZone(wanted topology.HostedZone, names []string, zones []dnstypes.HostedZone) {
	matches := slices.DeleteFunc(zones, func(z dnstypes.HostedZone) bool {
		return isPrivate(z) != wanted.Private || !slices.Contains(names, zoneName(z))
	})
	slices.SortFunc(matches, func(x, y dnstypes.HostedZone) int {
		return cmp.Or(cmp.Compare(len(zoneName(y)), len(zoneName(x))), cmp.Compare(zoneIDOf(x), zoneIDOf(y)))
	})

	kind := zoneVisibility(wanted)
	switch {
	case len(matches) == 0:
		a.problem = condition.Of(condition.HostedZoneMissing, "kind", kind, "name", wanted.Name)
	case len(matches) > 1 && zoneName(matches[0]) == zoneName(matches[1]):
		a.problem = condition.Of(condition.HostedZoneAmbiguous,
			"one", zoneIDOf(matches[0]),
			"other", zoneIDOf(matches[1]),
			"kind", kind,
			"name", zoneName(matches[0]))
	default:
		a.setZone(matches[0])
	}
}

func (a *hostedZoneResponses) setZone(z dnstypes.HostedZone) {
	a.id = zoneIDOf(z)
	a.name = zoneName(z)
}

func zoneName(z dnstypes.HostedZone) string { return strings.TrimSuffix(aws.ToString(z.Name), ".") }

func zoneIDOf(z dnstypes.HostedZone) string {
	return strings.TrimPrefix(aws.ToString(z.Id), "/hostedzone/")
}

func isPrivate(z dnstypes.HostedZone) bool { return z.Config != nil && z.Config.PrivateZone }

func zoneVisibility(z topology.HostedZone) string {
	if z.Private {
		return "private"
	}
	return "public"
}

// convertHostedZone records the ID of the cluster's hosted zone, or the reason why no zone matches, for an operator to fix.
func convertHostedZone(o *discovery) {
	ref := topology.HostedZoneRef(o.scope.Cluster)
	if o.zone.problem.IsSet() {
		o.addUnmetPrerequisite(ref, o.zone.problem)
	}
	if o.zone.id != "" {
		o.bindings[ref] = o.zone.id
	}
}
