package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// page300 is Route 53's largest page of records.
var page300 = aws.Int32(300)

// possibleRecordNames returns the DNS names that the cluster may have records for: kops's standard names under the cluster's domain,
// and the names from the manifest.
func (s Scope) possibleRecordNames() (names []string) {
	for _, prefix := range []string{"api", "api.internal", "bastion", "kops-controller.internal"} {
		names = append(names, prefix+"."+s.Cluster)
	}
	for _, ref := range s.Records {
		name, _, _ := strings.Cut(ref.Name, "/")
		names = append(names, name)
	}
	return names
}

// recordNames returns the entries of [Scope.possibleRecordNames] that can be in the hosted zone, in Route 53's sort order.
func (o *discovery) recordNames() []string {
	zone := topology.HostedZone{Name: o.zone.name}
	names := slices.DeleteFunc(o.scope.possibleRecordNames(), func(name string) bool {
		return !o.isInClusterDomain(name) && !zone.Encloses(name)
	})
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(awsapi.DNSSortKey(a), awsapi.DNSSortKey(b)) })
	return slices.Compact(names)
}

// A nameRange is an inclusive range of record names in Route 53's sort order.
type nameRange struct{ from, to string }

// recordRanges returns the ranges of the zone to list. The names under the cluster's domain share a range, which usually fits
// on one page. Every other name gets its own range.
func (o *discovery) recordRanges() []nameRange {
	var ranges []nameRange
	for _, name := range o.recordNames() {
		last := len(ranges) - 1
		if last >= 0 && o.isInClusterDomain(name) && o.isInClusterDomain(ranges[last].to) {
			ranges[last].to = name
		} else {
			ranges = append(ranges, nameRange{from: name, to: name})
		}
	}
	return ranges
}

// isInClusterDomain reports whether name is a subdomain of the cluster name, where kops and dns-controller create records.
func (o *discovery) isInClusterDomain(name string) bool {
	return strings.HasSuffix(name, "."+o.scope.Cluster)
}

func observeDNSRecords(ctx context.Context, o *discovery) error {
	if o.zone.id == "" {
		return nil
	}

	records, err := fetchLists(ctx, o.recordRanges(), o.listRecords)
	if err != nil {
		return err
	}

	names := o.recordNames()
	for _, record := range records {
		isAddress := record.Type == dnstypes.RRTypeA || record.Type == dnstypes.RRTypeAaaa
		if isAddress && slices.Contains(names, recordName(record)) {
			o.records = append(o.records, record)
		}
	}
	return nil
}

func (o *discovery) listRecords(ctx context.Context, span nameRange) ([]dnstypes.ResourceRecordSet, error) {
	pages := route53.NewListResourceRecordSetsPaginator(o.clients.Route53, &route53.ListResourceRecordSetsInput{
		HostedZoneId:    &o.zone.id,
		StartRecordName: &span.from,
		MaxItems:        page300,
	})

	var found []dnstypes.ResourceRecordSet
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, fmt.Errorf("list the records of hosted zone %s: %w", o.zone.name, err)
		}

		for _, record := range page.ResourceRecordSets {
			if awsapi.DNSSortKey(recordName(record)) > awsapi.DNSSortKey(span.to) {
				return found, nil
			}
			found = append(found, record)
		}
	}
	return found, nil
}

func recordName(record dnstypes.ResourceRecordSet) string {
	return strings.TrimSuffix(aws.ToString(record.Name), ".")
}

// convertDNSRecords adds the cluster's records to the observed resources. If a desired record exists but points to something
// other than the cluster, it reports that for an operator to fix.
func convertDNSRecords(o *discovery) {
	o.reportNamesOutsideZone()
	for _, recordSet := range o.records {
		record := topology.DNSRecord{
			Name:      recordName(recordSet),
			Type:      string(recordSet.Type),
			Zone:      o.scope.Zone,
			TTL:       int(aws.ToInt64(recordSet.TTL)),
			Ownership: topology.Owned,
		}
		if recordSet.AliasTarget != nil {
			record.Alias = o.resolveAlias(*recordSet.AliasTarget)
		}
		record.Values = slices.Sorted(slices.Values(recordValues(recordSet)))

		if o.isOwnedRecord(recordSet) {
			o.addResource(o.zone.id+"/"+record.Ref().Name, record)
		} else if slices.Contains(o.scope.Records, record.Ref()) {
			o.addUnmetPrerequisite(record.Ref(), condition.Of(condition.RecordTaken,
				"zone", o.zone.name,
				"content", describeRecordTarget(recordSet),
			))
		}
	}
}

// reportNamesOutsideZone reports each desired record whose name is outside the hosted zone.
func (o *discovery) reportNamesOutsideZone() {
	zone := topology.HostedZone{Name: o.zone.name}
	for _, ref := range o.scope.Records {
		if name, _, _ := strings.Cut(ref.Name, "/"); o.zone.id != "" && !zone.Encloses(name) {
			o.addUnmetPrerequisite(ref, condition.Of(condition.NameOutsideZone, "zone", o.zone.name))
		}
	}
}

// isOwnedRecord reports whether a record belongs to the cluster. Records have no tags, so it checks the target. An alias is
// owned if it points to a load balancer of the cluster, even a deleted one. An address record is owned if it is under the
// cluster's domain, where dns-controller manages it, or if it has an address of the cluster.
func (o *discovery) isOwnedRecord(record dnstypes.ResourceRecordSet) bool {
	if record.SetIdentifier != nil {
		return false // it has a routing policy, which neither kops nor Quorate uses
	}
	if record.AliasTarget == nil {
		return o.isInClusterDomain(recordName(record)) || slices.ContainsFunc(record.ResourceRecords, o.isOwnedAddress)
	}

	if o.resolveAlias(*record.AliasTarget).Kind != topology.KindGiven {
		return true
	}

	// AWS puts "internal-" before the names of internal Classic load balancers.
	host := normalizeHost(aws.ToString(record.AliasTarget.DNSName))
	host = strings.TrimPrefix(host, "internal-")
	return slices.ContainsFunc(balancerPrefixes, func(prefix string) bool {
		return strings.HasPrefix(host, topology.LoadBalancerName(prefix, o.scope.Cluster)+"-")
	})
}

// isOwnedAddress reports whether a record value is the address of one of the cluster's instances, or one of kops's
// placeholders.
func (o *discovery) isOwnedAddress(value dnstypes.ResourceRecord) bool {
	address := aws.ToString(value.Value)
	if address == topology.PlaceholderIPv4 || address == topology.PlaceholderIPv6 {
		return true
	}

	return slices.ContainsFunc(o.ec2Instances, func(instance ec2types.Instance) bool {
		return address == aws.ToString(instance.PublicIpAddress) ||
			address == aws.ToString(instance.PrivateIpAddress) ||
			address == aws.ToString(instance.Ipv6Address)
	})
}

// resolveAlias returns a reference to the observed load balancer that an alias points to. For any other target, the reference has
// the kind KindGiven and just holds the host name.
func (o *discovery) resolveAlias(target dnstypes.AliasTarget) topology.Ref {
	host := normalizeHost(aws.ToString(target.DNSName))
	for _, balancer := range o.loadBalancers.found {
		if normalizeHost(aws.ToString(balancer.DNSName)) == host {
			return o.refByID(balancer.LoadBalancerArn)
		}
	}
	for _, balancer := range o.classicELBs {
		if normalizeHost(aws.ToString(balancer.DNSName)) == host {
			return o.refByID(balancer.LoadBalancerName)
		}
	}
	return topology.Given(host)
}

// normalizeHost returns the canonical form of a load balancer's DNS name. It removes the "dualstack." prefix that the Route 53
// console adds, and the trailing dot.
func normalizeHost(name string) string {
	return strings.TrimPrefix(strings.TrimSuffix(strings.ToLower(name), "."), "dualstack.")
}

// describeRecordTarget describes what a record points to, for use in a message.
func describeRecordTarget(record dnstypes.ResourceRecordSet) string {
	if record.AliasTarget != nil {
		return "an alias to " + normalizeHost(aws.ToString(record.AliasTarget.DNSName))
	}
	return cmp.Or(strings.Join(recordValues(record), ", "), "no address")
}

func recordValues(record dnstypes.ResourceRecordSet) []string {
	return awsapi.MapToStrings(record.ResourceRecords, func(v dnstypes.ResourceRecord) *string { return v.Value })
}
