package terraform

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

func convertSubnet(b *block) topology.Resource {
	spec := subnetSpecOf(b)
	subnet := topology.Subnet{
		Name:             b.resourceName(),
		VPC:              b.vpcAttr(),
		Zone:             b.stringAttr("availability_zone"),
		CIDR:             parsePrefix(b.stringAttr("cidr_block")),
		IPv6CIDR:         spec.IPv6CIDR,
		AssignIPv6:       b.boolAttr("assign_ipv6_address_on_creation"),
		HostnameType:     cmp.Or(b.stringAttr("private_dns_hostname_type_on_launch"), "ip-name"),
		DNS64:            b.boolAttr("enable_dns64"),
		ResourceNameA:    b.boolAttr("enable_resource_name_dns_a_record_on_launch"),
		ResourceNameAAAA: b.boolAttr("enable_resource_name_dns_aaaa_record_on_launch"),
		Tags:             b.tags(),
		Ownership:        topology.Owned,
	}

	// ipv6_cidr_block is an expression for the manifest's /64#N, which is used instead. ipv6_native only says that cidr_block is
	// unset.
	b.markRead("ipv6_cidr_block", "ipv6_native")

	if len(subnet.Tags) == 0 { // DisableSubnetTags is set, but kops and Quorate need the base tags to find the subnet again
		subnet.Tags = topology.BaseTags(b.clusterName(), subnet.Name)
	}
	return subnet
}

// subnetSpecOf returns the entry of spec.subnets for an aws_subnet resource, and records a problem if there is none.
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

// addSharedSubnets adds the subnets that the manifest gives by id. kops's Terraform output lacks the tags that kops would
// otherwise put on them.
func (c *config) addSharedSubnets() {
	for _, subnet := range c.Manifests.cluster.Spec.Subnets {
		if subnet.ID != "" {
			c.addResource(topology.Subnet{
				Name:      subnet.ID,
				VPC:       c.vpcRef(),
				Zone:      subnet.Zone,
				CIDR:      parsePrefix(subnet.CIDR),
				IPv6CIDR:  subnet.IPv6CIDR,
				Tags:      c.sharedSubnetTags(subnet),
				Ownership: topology.Shared,
			})
		}
	}
}

// sharedSubnetTags returns the tags that kops puts on a shared subnet. They tell load balancer controllers and Karpenter which
// subnets to use.
func (c *config) sharedSubnetTags(subnet subnetSpec) topology.Tags {
	spec := c.Manifests.cluster.Spec
	if spec.DisableSubnetTags {
		return topology.Tags{}
	}

	tags := c.sharedTags()
	tags["SubnetType"] = subnet.Type

	internal := true
	switch subnet.Type {
	case "Public", "Utility":
		tags["kubernetes.io/role/elb"] = "1"
		hasPrivate := slices.ContainsFunc(spec.Subnets, func(other subnetSpec) bool {
			return other.Type == "Private" || other.Type == "DualStack"
		})
		internal = !hasPrivate && !strings.Contains(spec.NonMasqueradeCIDR, ":")
	case "Private":
		internal = !slices.ContainsFunc(spec.Subnets, func(other subnetSpec) bool {
			return other.Type == "DualStack" && other.Zone == subnet.Zone
		})
	}
	if internal {
		tags["kubernetes.io/role/internal-elb"] = "1"
	}

	for name, group := range c.Manifests.groups {
		if group.Manager == "Karpenter" && slices.Contains(group.Subnets, subnet.Name) {
			tags["kops.k8s.io/instance-group/"+name] = "true"
		}
	}
	return tags
}
