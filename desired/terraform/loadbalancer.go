package terraform

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/topology"
)

func convertLoadBalancer(b *block) topology.Resource {
	log := b.child("access_logs")
	lb := topology.LoadBalancer{
		Name: b.name(), AWSName: b.text("name"), Internal: b.flag("internal"), SecurityGroups: b.refs("security_groups", b.sharedSecurityGroup),
		CrossZone: b.flag("enable_cross_zone_load_balancing"), AddressType: cmp.Or(b.text("ip_address_type"), "ipv4"),
		AccessLog: topology.AccessLog{Bucket: log.text("bucket"), Prefix: log.text("prefix")}, Tags: b.tags(), Ownership: topology.Owned,
	}
	b.expect("load_balancer_type", "network")
	log.expect("enabled", "true")
	for _, m := range b.blocks("subnet_mapping") {
		lb.Subnets = append(lb.Subnets, topology.SubnetMapping{
			Subnet: m.ref("subnet_id", byID(topology.KindSubnet)), PrivateIPv4: m.text("private_ipv4_address"), Allocation: m.ref("allocation_id", topology.Given),
		})
	}
	slices.SortFunc(lb.Subnets, func(a, b topology.SubnetMapping) int { return topology.CompareRefs(a.Subnet, b.Subnet) })
	return lb
}
