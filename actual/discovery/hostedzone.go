package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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
	if awscall.IsNotFound(err) {
		o.zone.problem = condition.Of(condition.ReferenceNotFound,
			"kind", "hosted zone",
			"id", id,
			"where", "this account",
			"field", "dnsZone",
		)
		return nil
	}
	if err != nil {
		return fmt.Errorf("read hosted zone %s: %w", id, err)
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
				return nil, fmt.Errorf("find the hosted zone %s: %w", name, err)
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

func zoneKey(zone dnstypes.HostedZone) *string { return zone.Id }

// selectZone selects the zone that has the wanted visibility and the longest of the names. If there is no such zone, or more
// than one, it records a problem instead.
func (r *hostedZoneResponses) selectZone(wanted topology.HostedZone, names []string, zones []dnstypes.HostedZone) {
	matches := slices.DeleteFunc(zones, func(zone dnstypes.HostedZone) bool {
		return isPrivate(zone) != wanted.Private || !slices.Contains(names, zoneName(zone))
	})

	// The longest name comes first.
	slices.SortFunc(matches, func(a, b dnstypes.HostedZone) int {
		return cmp.Or(cmp.Compare(len(zoneName(b)), len(zoneName(a))), cmp.Compare(zoneIDOf(a), zoneIDOf(b)))
	})

	kind := zoneVisibility(wanted)
	switch {
	case len(matches) == 0:
		r.problem = condition.Of(condition.HostedZoneMissing, "kind", kind, "name", wanted.Name)
	case len(matches) > 1 && zoneName(matches[0]) == zoneName(matches[1]):
		r.problem = condition.Of(condition.HostedZoneAmbiguous,
			"one", zoneIDOf(matches[0]),
			"other", zoneIDOf(matches[1]),
			"kind", kind,
			"name", zoneName(matches[0]),
		)
	default:
		r.setZone(matches[0])
	}
}

func (r *hostedZoneResponses) setZone(zone dnstypes.HostedZone) {
	r.id = zoneIDOf(zone)
	r.name = zoneName(zone)
}

func zoneName(zone dnstypes.HostedZone) string {
	return strings.TrimSuffix(aws.ToString(zone.Name), ".")
}

func zoneIDOf(zone dnstypes.HostedZone) string {
	return strings.TrimPrefix(aws.ToString(zone.Id), "/hostedzone/")
}

func isPrivate(zone dnstypes.HostedZone) bool { return zone.Config != nil && zone.Config.PrivateZone }

func zoneVisibility(zone topology.HostedZone) string {
	if zone.Private {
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
