package terraform

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

func convertLoadBalancer(b *block) topology.Resource {
	log := b.nestedBlock("access_logs")
	lb := topology.LoadBalancer{
		Name:           b.resourceName(),
		AWSName:        b.stringAttr("name"),
		Internal:       b.boolAttr("internal"),
		SecurityGroups: b.refsAttr("security_groups", b.sharedSecurityGroup),
		CrossZone:      b.boolAttr("enable_cross_zone_load_balancing"),
		AddressType:    cmp.Or(b.stringAttr("ip_address_type"), "ipv4"),
		AccessLog:      topology.AccessLog{Bucket: log.stringAttr("bucket"), Prefix: log.stringAttr("prefix")},
		Tags:           b.tags(),
		Ownership:      topology.Owned,
	}

	b.expectValue("load_balancer_type", "network")
	log.expectValue("enabled", "true")

	for _, mapping := range b.nestedBlocks("subnet_mapping") {
		lb.Subnets = append(lb.Subnets, topology.SubnetMapping{
			Subnet:      mapping.refAttr("subnet_id", byID(topology.KindSubnet)),
			PrivateIPv4: mapping.stringAttr("private_ipv4_address"),
			Allocation:  mapping.refAttr("allocation_id", topology.Given),
		})
	}
	slices.SortFunc(lb.Subnets, func(a, b topology.SubnetMapping) int { return topology.CompareRefs(a.Subnet, b.Subnet) })
	return lb
}
