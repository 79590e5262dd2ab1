package prices

import (
	"fmt"
	"math"
	"slices"

	"github.com/quorate/quorate/topology"
)

// invoice is a bill in the making.
type invoice struct {
	region   Region
	name     string // of the region
	currency string
	topology topology.Topology
	sizes    Sizes
	lines    []Line
}

// Monthly prices the cluster's own resources in a month in which nothing changes, and others that are paid for, too; what
// is shared is paid by its owner. It holds no data that leaves the region or crosses a NAT gateway, and nothing that
// is billed by request.
func (t Table) Monthly(region string, what topology.Topology, sizes Sizes, others ...topology.Resource) Bill {
	in := &invoice{region: t.Regions[region], name: region, currency: currencyOf(region), topology: what, sizes: sizes}
	for _, r := range what.All() {
		if topology.Owner(r) == topology.Owned {
			in.resource(r)
		}
	}
	for _, r := range others {
		in.resource(r)
	}
	in.traffic()
	return in.lines
}

// resource prices one resource by its type. The kinds without a case cost nothing by
// themselves, which [free] lists.
func (in *invoice) resource(r topology.Resource) {
	switch r := r.(type) {
	case topology.AutoScalingGroup:
		in.group(r)
	case topology.Volume:
		in.add(r.Ref(), sizeOf(r), in.region.volume(r), "")
	case topology.LoadBalancer:
		in.loadBalancer(r)
	case topology.ClassicELB:
		in.classicELB(r)
	case topology.NATGateway:
		in.add(r.Ref(), "NAT gateway, without data processing", in.region.hourly(NATGatewayHour), "")
	case topology.ElasticIP:
		in.addresses(r.Ref(), 1)
	default:
		if !slices.Contains(free, r.Ref().Kind) {
			in.add(r.Ref(), string(r.Ref().Kind), math.NaN(), "this version does not know what it costs")
		}
	}
}

// free are the kinds without a price of their own. Their data, requests and queries are billed apart, as alarms and the
// objects of a state store are: in cents for a cluster.
var free = []topology.Kind{
	topology.KindDHCPOptions, topology.KindVPC, topology.KindInternetGateway, topology.KindVPCCIDR, topology.KindEgressOnlyGateway,
	topology.KindSubnet, topology.KindRouteTable, topology.KindSecurityGroup, topology.KindSecurityGroupRule, topology.KindOIDCProvider,
	topology.KindIAMRole, topology.KindInstanceProfile, topology.KindKeyPair, topology.KindQueue, topology.KindEventRule,
	topology.KindDNSRecord, topology.KindZoneAssociation, topology.KindStoreSecret, topology.KindStoreFile,
	topology.KindTargetGroup, topology.KindListener, // parts of their load balancer
	topology.KindLaunchTemplate, // its instances are priced with their group
	topology.KindLifecycleHook, topology.KindScalingPolicy, topology.KindScheduledAction, topology.KindAlarm,
}

// loadBalancer prices the hours, the capacity units as a guess, and the addresses of a
// public one, of which those that are elastic IPs of the cluster have their own line.
func (in *invoice) loadBalancer(l topology.LoadBalancer) {
	in.add(l.Ref(), "network load balancer", in.region.hourly(NetworkLBHour), "")
	in.add(l.Ref(), "1 capacity unit", in.region.hourly(NetworkLBUnit), "an estimate: a quiet API stays below one unit")
	if l.Internal {
		return
	}
	var n int
	for _, m := range l.Subnets {
		if _, counted := in.topology.Get(m.Allocation); !counted {
			n++
		}
	}
	in.addresses(l.Ref(), n)
}

// classicELB prices the hours, and an address in each zone of a public one; data is billed
// by the byte.
func (in *invoice) classicELB(l topology.ClassicELB) {
	in.add(l.Ref(), "classic load balancer, without data processing", in.region.hourly(ClassicLBHour), "")
	if !l.Internal {
		in.addresses(l.Ref(), len(l.Subnets))
	}
}

func (in *invoice) addresses(ref topology.Ref, n int) {
	if n > 0 {
		in.add(ref, fmt.Sprintf("%d × public IPv4 address", n), float64(n)*in.region.hourly(PublicIPv4Hour), "")
	}
}

// trafficPerInstance is a guess at what one instance's control traffic (kubelets, watches,
// etcd's replication) comes to, in GiB a month; about 8 KiB a second.
const trafficPerInstance = 20

// traffic guesses at the bytes between zones: if instances talk to all alike, the share
// that crosses is one less than the zones, of the zones. Both ends pay.
func (in *invoice) traffic() {
	zones := map[string]bool{}
	n := 0
	for _, g := range topology.Of[topology.AutoScalingGroup](in.topology) {
		size := in.sizes.of(g.Ref())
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
	in.add(topology.Ref{}, fmt.Sprintf("%.0f GiB between zones", crossing), 2*crossing*in.region.rate(CrossZoneTraffic),
		fmt.Sprintf("an estimate: %d GiB of control traffic for each of %d instances; what workloads send is not in it", trafficPerInstance, n))
}

func (in *invoice) add(ref topology.Ref, what string, monthly float64, note string) {
	if math.IsNaN(monthly) && note == "" {
		note = "the table has no price of it in " + in.name
	}
	in.lines = append(in.lines, Line{ref, what, monthly, note})
}

// sizeOf says what a volume is paid by.
func sizeOf(v topology.Volume) string {
	text := fmt.Sprintf("%d GiB %s", v.SizeGiB, v.Type)
	if v.IOPS > 0 {
		text += fmt.Sprintf(" %d IOPS", v.IOPS)
	}
	if v.Throughput > 0 {
		text += fmt.Sprintf(" %d MiB/s", v.Throughput)
	}
	return text
}

// volume is the price of a volume. Requests to a standard volume are billed one by one and are not part of it. With a gp3
// volume come 3,000 IOPS and 125 MiB/s (EBS user guide, "General Purpose SSD volumes").
func (r Region) volume(v topology.Volume) float64 {
	size := float64(v.SizeGiB) * r.rate(Rate(v.Type+"/gib"))
	switch v.Type {
	case "gp3":
		return size + r.above(GP3IOPS, v.IOPS, 3000) + r.above(GP3Throughput, v.Throughput, 125)
	case "io1":
		return size + r.above(IO1IOPS, v.IOPS, 0)
	case "io2":
		return size + r.above(IO2IOPS, min(v.IOPS, 32000), 0) + r.above(IO2IOPSAbove32k, min(v.IOPS, 64000), 32000) + r.above(IO2IOPSAbove64k, v.IOPS, 64000)
	}
	return size
}

// above is the price of what exceeds the free part; nothing costs nothing, also where
// its price is unknown.
func (r Region) above(name Rate, have, free int) float64 {
	if have <= free {
		return 0
	}
	return float64(have-free) * r.rate(name)
}
