package prices

import (
	"fmt"
	"math"
	"slices"

	"github.com/quorate/quorate/topology"
)

// A billBuilder collects the lines of a [Bill].
type billBuilder struct {
	region     Region
	regionName string
	currency   string
	topology   topology.Topology
	sizes      Sizes
	lines      []Line
}

// Monthly returns the monthly bill of the resources that the cluster owns, plus the resources in others. Resources that the
// cluster only uses are left out, because their owner pays for them. So are per-request charges, and data that leaves the region
// or crosses a NAT gateway.
func (t Table) Monthly(region string, resources topology.Topology, sizes Sizes, others ...topology.Resource) Bill {
	b := &billBuilder{region: t.Regions[region], regionName: region, currency: currencyOf(region), topology: resources, sizes: sizes}
	for _, r := range resources.All() {
		if topology.OwnershipOf(r) == topology.Owned {
			b.addResource(r)
		}
	}
	for _, r := range others {
		b.addResource(r)
	}
	b.addCrossZoneTraffic()
	return b.lines
}

// addResource adds the lines of one resource. A kind without a case here gets an unknown price, unless it is in [freeKinds].
func (b *billBuilder) addResource(r topology.Resource) {
	switch r := r.(type) {
	case topology.AutoScalingGroup:
		b.addGroup(r)
	case topology.Volume:
		b.addLine(r.Ref(), describeVolume(r), b.region.monthlyVolumePrice(r), "")
	case topology.LoadBalancer:
		b.addLoadBalancer(r)
	case topology.ClassicELB:
		b.addClassicELB(r)
	case topology.NATGateway:
		b.addLine(r.Ref(), "NAT gateway, without data processing", b.region.monthlyFromHourlyRate(NATGatewayHour), "")
	case topology.ElasticIP:
		b.addPublicAddresses(r.Ref(), 1)
	default:
		if !slices.Contains(freeKinds, r.Ref().Kind) {
			b.addLine(r.Ref(), string(r.Ref().Kind), math.NaN(), "this version does not know what it costs")
		}
	}
}

// freeKinds are the kinds that get no line. Their data, requests and queries are billed separately, as are alarms and the objects
// in a state store, but that comes to cents per cluster.
var freeKinds = []topology.Kind{
	topology.KindDHCPOptions, topology.KindVPC, topology.KindInternetGateway, topology.KindVPCCIDR, topology.KindEgressOnlyGateway,
	topology.KindSubnet, topology.KindRouteTable, topology.KindSecurityGroup, topology.KindSecurityGroupRule, topology.KindOIDCProvider,
	topology.KindIAMRole, topology.KindInstanceProfile, topology.KindKeyPair, topology.KindQueue, topology.KindEventRule,
	topology.KindDNSRecord, topology.KindZoneAssociation, topology.KindStoreSecret, topology.KindStoreFile,
	topology.KindTargetGroup, topology.KindListener, // parts of their load balancer
	topology.KindLaunchTemplate, // its instances are priced with their group
	topology.KindLifecycleHook, topology.KindScalingPolicy, topology.KindScheduledAction, topology.KindAlarm,
}

// addLoadBalancer adds the hourly charge, an estimate of one capacity unit, and the public addresses of an internet-facing load
// balancer. Elastic IPs that are among the cluster's resources are not counted here, because they have their own lines.
func (b *billBuilder) addLoadBalancer(l topology.LoadBalancer) {
	b.addLine(l.Ref(), "network load balancer", b.region.monthlyFromHourlyRate(NetworkLBHour), "")
	b.addLine(l.Ref(), "1 capacity unit", b.region.monthlyFromHourlyRate(NetworkLBUnit), "an estimate: a quiet API stays below one unit")
	if l.Internal {
		return
	}
	var n int
	for _, m := range l.Subnets {
		if _, counted := b.topology.Get(m.Allocation); !counted {
			n++
		}
	}
	b.addPublicAddresses(l.Ref(), n)
}

// addClassicELB adds the hourly charge, and one public address per subnet if the load balancer is internet-facing. Data
// processing is left out.
func (b *billBuilder) addClassicELB(l topology.ClassicELB) {
	b.addLine(l.Ref(), "classic load balancer, without data processing", b.region.monthlyFromHourlyRate(ClassicLBHour), "")
	if !l.Internal {
		b.addPublicAddresses(l.Ref(), len(l.Subnets))
	}
}

func (b *billBuilder) addPublicAddresses(ref topology.Ref, n int) {
	if n > 0 {
		b.addLine(ref, fmt.Sprintf("%d × public IPv4 address", n), float64(n)*b.region.monthlyFromHourlyRate(PublicIPv4Hour), "")
	}
}

// trafficPerInstance estimates one instance's control traffic (kubelets, watches, etcd replication) in GiB per month. That is
// about 8 KiB per second.
const trafficPerInstance = 20

// addCrossZoneTraffic adds an estimate of the traffic between zones. If traffic is spread evenly over z zones, a share of
// (z-1)/z crosses a zone boundary. AWS charges both the sender and the receiver.
func (b *billBuilder) addCrossZoneTraffic() {
	zones := map[string]bool{}
	n := 0
	for _, g := range topology.Of[topology.AutoScalingGroup](b.topology) {
		size := b.sizes.instanceCount(g.Ref())
		if size == 0 {
			continue
		}
		n += size
		for _, z := range g.Zones {
			zones[z] = true
		}
	}
	if len(zones) < 2 {
		return
	}
	crossing := float64(n*trafficPerInstance) * float64(len(zones)-1) / float64(len(zones))
	b.addLine(topology.Ref{}, fmt.Sprintf("%.0f GiB between zones", crossing), 2*crossing*b.region.lookupRate(CrossZoneTraffic),
		fmt.Sprintf("an estimate: %d GiB of control traffic for each of %d instances; what workloads send is not in it", trafficPerInstance, n))
}

// addLine appends a line. If the price is unknown and there is no note, it adds one that says so.
func (b *billBuilder) addLine(ref topology.Ref, description string, monthly float64, note string) {
	if math.IsNaN(monthly) && note == "" {
		note = "the table has no price of it in " + b.regionName
	}
	b.lines = append(b.lines, Line{Ref: ref, Description: description, Monthly: monthly, Note: note})
}

// describeVolume lists the attributes that determine a volume's price, such as "20 GiB gp3 3000 IOPS 125 MiB/s".
func describeVolume(v topology.Volume) string {
	text := fmt.Sprintf("%d GiB %s", v.SizeGiB, v.Type)
	if v.IOPS > 0 {
		text += fmt.Sprintf(" %d IOPS", v.IOPS)
	}
	if v.Throughput > 0 {
		text += fmt.Sprintf(" %d MiB/s", v.Throughput)
	}
	return text
}

// monthlyVolumePrice returns the cost of a volume, without the per-request charges of the type standard. A gp3 volume includes
// 3,000 IOPS and 125 MiB/s (EBS user guide, "General Purpose SSD volumes").
func (r Region) monthlyVolumePrice(v topology.Volume) float64 {
	size := float64(v.SizeGiB) * r.lookupRate(Rate(v.Type+"/gib"))
	switch v.Type {
	case "gp3":
		return size + r.priceAboveBaseline(GP3IOPS, v.IOPS, 3000) + r.priceAboveBaseline(GP3Throughput, v.Throughput, 125)
	case "io1":
		return size + r.priceAboveBaseline(IO1IOPS, v.IOPS, 0)
	case "io2":
		return size + r.priceAboveBaseline(IO2IOPS, min(v.IOPS, 32000), 0) +
			r.priceAboveBaseline(IO2IOPSAbove32k, min(v.IOPS, 64000), 32000) +
			r.priceAboveBaseline(IO2IOPSAbove64k, v.IOPS, 64000)
	}
	return size
}

// priceAboveBaseline returns the cost of the amount that exceeds the free baseline. If nothing exceeds it, the cost is zero even
// if the rate is unknown.
func (r Region) priceAboveBaseline(name Rate, provisioned, baseline int) float64 {
	if provisioned <= baseline {
		return 0
	}
	return float64(provisioned-baseline) * r.lookupRate(name)
}
