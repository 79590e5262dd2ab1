package terraform

import (
	"cmp"

	"github.com/quorate/quorate/internal/topology"
)

func convertVPC(b *block) topology.Resource {
	vpc := topology.VPC{
		Name:         b.resourceName(),
		CIDR:         parsePrefix(b.stringAttr("cidr_block")),
		AmazonIPv6:   b.boolAttr("assign_generated_ipv6_cidr_block"),
		DNSSupport:   b.boolAttr("enable_dns_support"),
		DNSHostnames: b.boolAttr("enable_dns_hostnames"),
		Tags:         b.tags(),
		Ownership:    topology.Owned,
	}

	for _, association := range b.findReferrers("aws_vpc_dhcp_options_association", "vpc_id", b) {
		vpc.DHCPOptions = association.refAttr("dhcp_options_id", nil)
	}
	return vpc
}

// vpcAttr returns the reference to the VPC in the resource's vpc_id.
func (b *block) vpcAttr() topology.Ref { return b.refAttr("vpc_id", byID(topology.KindVPC)) }

func (c *config) sharesVPC() bool { return c.Manifests.cluster.Spec.NetworkID != "" }

func (c *config) vpcRef() topology.Ref {
	return topology.Ref{Kind: topology.KindVPC, Name: cmp.Or(c.Manifests.cluster.Spec.NetworkID, c.clusterName())}
}

// addSharedVPC adds the VPC that the manifest gives by ID, if any. kops's Terraform output has no resource for it.
func (c *config) addSharedVPC() {
	if !c.sharesVPC() {
		return
	}

	spec := c.Manifests.cluster.Spec
	c.addResource(topology.VPC{
		Name:         spec.NetworkID,
		CIDR:         parsePrefix(spec.NetworkCIDR),
		DNSSupport:   true,
		DNSHostnames: true,
		Ownership:    topology.Shared,
	})
}
