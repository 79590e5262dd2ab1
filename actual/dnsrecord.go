package actual

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// page300 is Route 53's largest page of records.
var page300 = aws.Int32(300)

// RecordNames are the names whose records may be the cluster's: those that kops gives
// inside the cluster's own name, and those that the manifest gives.
func (s Scope) RecordNames() (names []string) {
	for _, prefix := range []string{"api", "api.internal", "bastion", "kops-controller.internal"} {
		names = append(names, prefix+"."+s.Cluster)
	}
	for _, ref := range s.Records {
		name, _, _ := strings.Cut(ref.Name, "/")
		names = append(names, name)
	}
	return names
}

// recordNames are those that can be in the hosted zone, in Route 53's order.
func (o *observation) recordNames() []string {
	names := slices.DeleteFunc(o.scope.RecordNames(), func(name string) bool {
		return !o.inCluster(name) && !(topology.HostedZone{Name: o.zone.name}).Encloses(name)
	})
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(awsapi.DNSOrder(a), awsapi.DNSOrder(b)) })
	return slices.Compact(names)
}

// span is a part of a zone in Route 53's order, both ends included.
type span struct{ from, to string }

// spans are the parts of the zone to read: what lies inside the cluster's own name is
// mostly one page, and a name outside of it is one of its own.
func (o *observation) spans() []span {
	var spans []span
	for _, name := range o.recordNames() {
		last := len(spans) - 1
		if last >= 0 && o.inCluster(name) && o.inCluster(spans[last].to) {
			spans[last].to = name
		} else {
			spans = append(spans, span{name, name})
		}
	}
	return spans
}

// inCluster reports whether a name lies inside the cluster's own, where kops and the
// dns-controller write.
func (o *observation) inCluster(name string) bool {
	return strings.HasSuffix(name, "."+o.scope.Cluster)
}

func observeDNSRecords(ctx context.Context, o *observation) error {
	if o.zone.id == "" {
		return nil
	}
	answers, err := awsapi.Each(ctx, o.spans(), o.recordsIn)
	names := o.recordNames()
	for _, r := range slices.Concat(answers...) {
		if slices.Contains(names, recordName(r)) && (r.Type == dnstypes.RRTypeA || r.Type == dnstypes.RRTypeAaaa) {
			o.records = append(o.records, r)
		}
	}
	return err
}

func (o *observation) recordsIn(ctx context.Context, s span) ([]dnstypes.ResourceRecordSet, error) {
	in := &route53.ListResourceRecordSetsInput{HostedZoneId: &o.zone.id, StartRecordName: &s.from, MaxItems: page300}
	var found []dnstypes.ResourceRecordSet
	for pages := route53.NewListResourceRecordSetsPaginator(o.clients.Route53, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range page.ResourceRecordSets {
			if awsapi.DNSOrder(recordName(r)) > awsapi.DNSOrder(s.to) {
				return found, nil
			}
			found = append(found, r)
		}
	}
	return found, nil
}

func recordName(r dnstypes.ResourceRecordSet) string {
	return strings.TrimSuffix(aws.ToString(r.Name), ".")
}

func convertDNSRecords(o *observation) {
	o.lackOutside()
	for _, r := range o.records {
		record := topology.DNSRecord{Name: recordName(r), Type: string(r.Type), Zone: o.scope.Zone, TTL: int(aws.ToInt64(r.TTL)), Ownership: topology.Owned}
		if r.AliasTarget != nil {
			record.Alias = o.aliasOf(*r.AliasTarget)
		}
		record.Values = slices.Sorted(slices.Values(recordValues(r)))
		if o.isOwnRecord(r) {
			o.add(o.zone.id+"/"+record.Ref().Name, record)
		} else if slices.Contains(o.scope.Records, record.Ref()) {
			o.lack(record.Ref(), condition.Of(condition.RecordTaken, "zone", o.zone.name, "content", content(r)))
		}
	}
}

// lackOutside tells of the names that cannot have a record in the zone.
func (o *observation) lackOutside() {
	zone := topology.HostedZone{Name: o.zone.name}
	for _, ref := range o.scope.Records {
		if name, _, _ := strings.Cut(ref.Name, "/"); o.zone.id != "" && !zone.Encloses(name) {
			o.lack(ref, condition.Of(condition.NameOutsideZone, "zone", o.zone.name))
		}
	}
}

// isOwnRecord tells whose a record is, as there are no tags to tell: an alias is the
// cluster's if it leads to a load balancer of the cluster, be it one that is gone, and
// addresses are its dns-controller's inside the cluster's own name, or if they are of its instances.
func (o *observation) isOwnRecord(r dnstypes.ResourceRecordSet) bool {
	if r.SetIdentifier != nil {
		return false // one of several that share the name, as neither kops nor we make them
	}
	if r.AliasTarget == nil {
		return o.inCluster(recordName(r)) || slices.ContainsFunc(r.ResourceRecords, o.isOwnAddress)
	}
	host := hostOf(aws.ToString(r.AliasTarget.DNSName))
	if o.aliasOf(*r.AliasTarget).Kind != topology.KindGiven {
		return true
	}
	return slices.ContainsFunc(apiAndBastion, func(prefix string) bool {
		// AWS puts "internal-" before the names of internal Classic load balancers.
		return strings.HasPrefix(strings.TrimPrefix(host, "internal-"), topology.LoadBalancerName(prefix, o.scope.Cluster)+"-")
	})
}

// isOwnAddress reports whether a record leads to an instance of the cluster, or to where it leads before there is one.
func (o *observation) isOwnAddress(r dnstypes.ResourceRecord) bool {
	address := aws.ToString(r.Value)
	return address == topology.PlaceholderIPv4 || address == topology.PlaceholderIPv6 ||
		slices.ContainsFunc(o.described, func(i ec2types.Instance) bool {
			return slices.Contains([]string{aws.ToString(i.PublicIpAddress), aws.ToString(i.PrivateIpAddress), aws.ToString(i.Ipv6Address)}, address)
		})
}

// aliasOf is the load balancer that an alias leads to.
func (o *observation) aliasOf(target dnstypes.AliasTarget) topology.Ref {
	host := hostOf(aws.ToString(target.DNSName))
	for _, l := range o.loadBalancers.found {
		if hostOf(aws.ToString(l.DNSName)) == host {
			return o.ref(l.LoadBalancerArn)
		}
	}
	for _, l := range o.classics {
		if hostOf(aws.ToString(l.DNSName)) == host {
			return o.ref(l.LoadBalancerName)
		}
	}
	return topology.Given(host)
}

// hostOf is the one spelling of a load balancer's DNS name: Route 53's console puts
// "dualstack." before it, and Route 53 a dot behind it.
func hostOf(name string) string {
	return strings.TrimPrefix(strings.TrimSuffix(strings.ToLower(name), "."), "dualstack.")
}

// content says in a few words what a record leads to.
func content(r dnstypes.ResourceRecordSet) string {
	if r.AliasTarget != nil {
		return "an alias to " + hostOf(aws.ToString(r.AliasTarget.DNSName))
	}
	return cmp.Or(strings.Join(recordValues(r), ", "), "no address")
}

func recordValues(r dnstypes.ResourceRecordSet) []string {
	return awsapi.Texts(r.ResourceRecords, func(v dnstypes.ResourceRecord) *string { return v.Value })
}
