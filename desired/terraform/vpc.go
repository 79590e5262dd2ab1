package terraform

import (
	"cmp"

	"github.com/quorate/quorate/topology"
)

func convertVPC(b *block) topology.Resource {
	vpc := topology.VPC{
		Name: b.name(), CIDR: parsePrefix(b.text("cidr_block")), AmazonIPv6: b.flag("assign_generated_ipv6_cidr_block"),
		DNSSupport: b.flag("enable_dns_support"), DNSHostnames: b.flag("enable_dns_hostnames"), Tags: b.tags(), Ownership: topology.Owned,
	}
	for _, association := range b.referrers("aws_vpc_dhcp_options_association", "vpc_id", b) {
		vpc.DHCPOptions = association.ref("dhcp_options_id", nil)
	}
	return vpc
}

// vpc is the VPC that a resource is in.
func (b *block) vpc() topology.Ref { return b.ref("vpc_id", byID(topology.KindVPC)) }

func (c *config) sharesVPC() bool { return c.Manifests.cluster.Spec.NetworkID != "" }

func (c *config) vpcRef() topology.Ref {
	return topology.Ref{Kind: topology.KindVPC, Name: cmp.Or(c.Manifests.cluster.Spec.NetworkID, c.clusterName())}
}

func (c *config) addSharedVPC() {
	if spec := c.Manifests.cluster.Spec; c.sharesVPC() {
		c.add(topology.VPC{Name: spec.NetworkID, CIDR: parsePrefix(spec.NetworkCIDR), DNSSupport: true, DNSHostnames: true, Ownership: topology.Shared})
	}
}
