package terraform

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

func convertSubnet(b *block) topology.Resource {
	spec := subnetSpecOf(b)
	s := topology.Subnet{
		Name: b.name(), VPC: b.vpc(), Zone: b.text("availability_zone"), CIDR: parsePrefix(b.text("cidr_block")), IPv6CIDR: spec.IPv6CIDR,
		AssignIPv6: b.flag("assign_ipv6_address_on_creation"), HostnameType: cmp.Or(b.text("private_dns_hostname_type_on_launch"), "ip-name"),
		DNS64: b.flag("enable_dns64"), ResourceNameA: b.flag("enable_resource_name_dns_a_record_on_launch"),
		ResourceNameAAAA: b.flag("enable_resource_name_dns_aaaa_record_on_launch"), Tags: b.tags(), Ownership: topology.Owned,
	}
	// The first is an expression over the VPC's range, which is /64#N in the manifest. The second means that there is no cidr_block.
	b.markRead("ipv6_cidr_block", "ipv6_native")
	if len(s.Tags) == 0 { // DisableSubnetTags; without these, neither kops nor Quorate would find the subnet again
		s.Tags = topology.BaseTags(b.clusterName(), s.Name)
	}
	return s
}

func subnetSpecOf(b *block) subnetSpec {
	for _, s := range b.Manifests.cluster.Spec.Subnets {
		if labelOf(s.Name+"."+b.clusterName()) == b.label {
			return s
		}
	}
	b.problems = append(b.problems, "the resource "+b.address())
	return subnetSpec{}
}

func subnetName(b *block) string { return b.subnetRef(subnetSpecOf(b)).Name }

func (c *config) subnetRef(s subnetSpec) topology.Ref {
	return topology.Ref{Kind: topology.KindSubnet, Name: cmp.Or(s.ID, s.Name+"."+c.clusterName())}
}

// addSharedSubnets adds the subnets that the manifest gives by id. kops tags them only when it applies directly.
func (c *config) addSharedSubnets() {
	for _, s := range c.Manifests.cluster.Spec.Subnets {
		if s.ID != "" {
			c.add(topology.Subnet{
				Name: s.ID, VPC: c.vpcRef(), Zone: s.Zone, CIDR: parsePrefix(s.CIDR), IPv6CIDR: s.IPv6CIDR, Tags: c.sharedSubnetTags(s), Ownership: topology.Shared,
			})
		}
	}
}

// sharedSubnetTags tell load balancer controllers and Karpenter which subnets to use.
func (c *config) sharedSubnetTags(s subnetSpec) topology.Tags {
	spec := c.Manifests.cluster.Spec
	if spec.DisableSubnetTags {
		return topology.Tags{}
	}
	tags := c.sharedTags()
	tags["SubnetType"] = s.Type
	internal := true
	switch s.Type {
	case "Public", "Utility":
		tags["kubernetes.io/role/elb"] = "1"
		hasPrivate := slices.ContainsFunc(spec.Subnets, func(other subnetSpec) bool { return other.Type == "Private" || other.Type == "DualStack" })
		internal = !hasPrivate && !strings.Contains(spec.NonMasqueradeCIDR, ":")
	case "Private":
		internal = !slices.ContainsFunc(spec.Subnets, func(other subnetSpec) bool { return other.Type == "DualStack" && other.Zone == s.Zone })
	}
	if internal {
		tags["kubernetes.io/role/internal-elb"] = "1"
	}
	for name, g := range c.Manifests.groups {
		if g.Manager == "Karpenter" && slices.Contains(g.Subnets, s.Name) {
			tags["kops.k8s.io/instance-group/"+name] = "true"
		}
	}
	return tags
}
