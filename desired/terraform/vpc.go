package terraform

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/cidr"
	"github.com/quorate/quorate/internal/topology"
)

func convertVPC(b *block) topology.Resource {
	vpc := topology.VPC{
		Name:         b.resourceName(),
		CIDR:         cidr.Parse(b.stringAttr("cidr_block")),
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
		CIDR:         cidr.Parse(spec.NetworkCIDR),
		DNSSupport:   true,
		DNSHostnames: true,
		Ownership:    topology.Shared,
	})
}

func convertVPCCIDR(b *block) topology.Resource {
	return topology.VPCCIDR{VPC: b.vpcAttr(), CIDR: cidr.Parse(b.stringAttr("cidr_block")), Ownership: topology.Owned}
}

func convertDHCPOptions(b *block) topology.Resource {
	return topology.DHCPOptions{
		Name:              b.resourceName(),
		DomainName:        b.stringAttr("domain_name"),
		DomainNameServers: b.stringsAttr("domain_name_servers"),
		Tags:              b.tags(),
		Ownership:         topology.Owned,
	}
}

func convertSubnet(b *block) topology.Resource {
	spec := subnetSpecOf(b)
	subnet := topology.Subnet{
		Name:             b.resourceName(),
		VPC:              b.vpcAttr(),
		Zone:             b.stringAttr("availability_zone"),
		CIDR:             cidr.Parse(b.stringAttr("cidr_block")),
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
				CIDR:      cidr.Parse(subnet.CIDR),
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

func convertInternetGateway(b *block) topology.Resource {
	return topology.InternetGateway{
		Name:      b.resourceName(),
		VPC:       b.vpcAttr(),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

// sharedInternetGateway returns the reference to an existing internet gateway, and adds the gateway to the converted resources if
// the cluster uses an existing VPC. It is therefore required only if a route uses it. The gateway is named after its VPC, which
// has at most one.
func (c *config) sharedInternetGateway(string) topology.Ref {
	gateway := topology.InternetGateway{Name: c.vpcRef().Name, VPC: c.vpcRef(), Ownership: topology.Shared}
	if !c.sharesVPC() {
		return gateway.Ref()
	}
	return c.addResource(gateway)
}

func convertEgressOnlyGateway(b *block) topology.Resource {
	return topology.EgressOnlyGateway{
		Name:      b.resourceName(),
		VPC:       b.vpcAttr(),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

// sharedEgressOnlyGateway returns the reference to an existing egress-only gateway, and adds the gateway to the converted
// resources if the cluster uses an existing VPC. The gateway is named after its VPC, which has at most one.
func (c *config) sharedEgressOnlyGateway(string) topology.Ref {
	gateway := topology.EgressOnlyGateway{Name: c.vpcRef().Name, VPC: c.vpcRef(), Ownership: topology.Shared}
	if !c.sharesVPC() {
		return gateway.Ref()
	}
	return c.addResource(gateway)
}

// convertElasticIP treats an address without a Name tag as an existing one that the cluster does not own. For a subnet with
// publicIP, kops's Terraform output wrongly allocates a new address.
func convertElasticIP(b *block) topology.Resource {
	b.expectValue("domain", "vpc")
	b.expectValue("vpc", "true")

	ip := topology.ElasticIP{Name: b.resourceName(), Tags: b.tags(), Ownership: topology.Owned}
	if ip.Tags[topology.TagName] == "" {
		ip.Ownership = topology.Shared
	}
	return ip
}

// elasticIPName returns the Name tag of an address or, if it has none, the publicIP of the subnet in its zone.
func elasticIPName(b *block) string {
	if name := b.tags()[topology.TagName]; name != "" {
		return name
	}

	for _, subnet := range b.Manifests.cluster.Spec.Subnets {
		isInZone := labelOf(subnet.Zone+"."+b.clusterName()) == b.label
		if isInZone && subnet.PublicIP != "" {
			return subnet.PublicIP
		}
	}
	return ""
}

func (c *config) sharedElasticIP(allocation string) topology.Ref {
	return c.addResource(topology.ElasticIP{Name: allocation, Tags: c.sharedTags(), Ownership: topology.Shared})
}

func convertNATGateway(b *block) topology.Resource {
	return topology.NATGateway{
		Name:      b.resourceName(),
		Subnet:    b.refAttr("subnet_id", byID(topology.KindSubnet)),
		ElasticIP: b.refAttr("allocation_id", b.sharedElasticIP),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

// sharedNATGateway adds an existing NAT gateway to the converted resources, and returns its reference. It gets the tag
// kubernetes.io/cluster/NAME=shared if it is a subnet's egress, but not if it is only the target of an additional route.
func (c *config) sharedNATGateway(id string) topology.Ref {
	gateway := topology.NATGateway{Name: id, Ownership: topology.Shared}
	if slices.ContainsFunc(c.Manifests.cluster.Spec.Subnets, func(s subnetSpec) bool { return s.Egress == id }) {
		gateway.Tags = c.sharedTags()
	}
	return c.addResource(gateway)
}

func convertRouteTable(b *block) topology.Resource {
	table := topology.RouteTable{
		Name:      routeTableName(b),
		VPC:       b.vpcAttr(),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}

	for _, route := range b.findReferrers("aws_route", "route_table_id", b) {
		table.Routes = append(table.Routes, convertRoute(route))
	}
	for _, association := range b.findReferrers("aws_route_table_association", "route_table_id", b) {
		table.Subnets = append(table.Subnets, association.refAttr("subnet_id", byID(topology.KindSubnet)))
	}

	table.Routes = topology.SortRoutes(table.Routes)
	table.Subnets = topology.SortRefs(table.Subnets)
	return table
}

// convertRoute converts an aws_route, which sets one of the destination attributes and one of the target attributes.
func convertRoute(b *block) topology.Route {
	destination := cmp.Or(b.stringAttr("destination_ipv6_cidr_block"), b.stringAttr("destination_cidr_block"))
	target := cmp.Or(
		b.refAttr("gateway_id", b.sharedInternetGateway),
		b.refAttr("egress_only_gateway_id", b.sharedEgressOnlyGateway),
		b.refAttr("nat_gateway_id", b.sharedNATGateway),
		b.refAttr("instance_id", topology.Given),
		b.refAttr("transit_gateway_id", topology.Given),
		b.refAttr("vpc_peering_connection_id", topology.Given),
	)
	return topology.Route{Destination: cidr.Parse(destination), Target: target}
}

// routeTableName returns the Name tag, or else derives the name from the Terraform label. kops omits the tag in a zone whose
// subnets all exist already.
func routeTableName(b *block) string {
	if name := b.resourceName(); name != "" {
		return name
	}

	prefix := strings.TrimSuffix(b.label, "-"+labelOf(b.clusterName()))
	return prefix + "." + b.clusterName()
}

func convertSecurityGroup(b *block) topology.Resource {
	return topology.SecurityGroup{
		Name:        b.resourceName(),
		VPC:         b.vpcAttr(),
		Description: b.stringAttr("description"),
		Tags:        b.tags(),
		Ownership:   topology.Owned,
	}
}

// sharedSecurityGroup returns the reference to an existing security group. A securityGroupOverride gets kops's rules, so it is
// added to the topology. Additional security groups are only attached, and are not added.
func (c *config) sharedSecurityGroup(id string) topology.Ref {
	if len(c.overrideTasks(id)) == 0 {
		return topology.Given(id)
	}
	return c.addResource(topology.SecurityGroup{Name: id, VPC: c.vpcRef(), Ownership: topology.Shared})
}

// overrideTasks returns the tags of the kops tasks for a securityGroupOverride, by task name. kops has one task for each role
// that uses the group. The map is empty if id is not an override.
func (c *config) overrideTasks(id string) map[string]topology.Tags {
	tasks := map[string]topology.Tags{}
	if spec := c.Manifests.cluster.Spec; spec.API.LoadBalancer.SecurityGroupOverride == id {
		name := "api-elb." + c.clusterName()
		tasks[name] = topology.BaseTags(c.clusterName(), name)
		maps.Copy(tasks[name], spec.CloudLabels)
	}

	for _, group := range c.Manifests.groups {
		if group.SecurityGroupOverride != id {
			continue
		}

		role := group.Role
		if role == "Master" || role == "APIServer" {
			role = "ControlPlane"
		}
		tasks[id+"-"+role] = nil
	}
	return tasks
}

// convertSecurityGroupRule converts a rule. It represents "all ports" as -1, as AWS reports it.
func convertSecurityGroupRule(b *block) topology.Resource {
	peerCIDR := cmp.Or(b.singleItemAttr("cidr_blocks"), b.singleItemAttr("ipv6_cidr_blocks"))
	rule := topology.SecurityGroupRule{
		Group:      b.refAttr("security_group_id", b.sharedSecurityGroup),
		Direction:  topology.Ingress,
		Protocol:   b.stringAttr("protocol"),
		FromPort:   b.intAttr("from_port"),
		ToPort:     b.intAttr("to_port"),
		CIDR:       cidr.Parse(peerCIDR),
		PrefixList: b.singleItemAttr("prefix_list_ids"),
		Peer:       b.refAttr("source_security_group_id", b.sharedSecurityGroup),
		Ownership:  topology.Owned,
	}
	if b.stringAttr("type") == "egress" {
		rule.Direction = topology.Egress
	}

	const lastPort = 65535
	protocolHasPorts := rule.Protocol == "tcp" || rule.Protocol == "udp"
	coversAllPorts := rule.FromPort == 0 && rule.ToPort == lastPort
	if rule.Protocol == "-1" || (!protocolHasPorts && coversAllPorts) {
		rule.FromPort = -1
		rule.ToPort = -1
	}

	if strings.HasPrefix(b.label, "from-") {
		rule.Tags = ruleTags(b, rule, peerCIDR)
	}
	return rule
}

// singleItemAttr returns the only item of a list attribute, or "" if the list is empty. More than one item is a problem.
func (b *block) singleItemAttr(name string) string {
	list := b.stringsAttr(name)
	if len(list) > 1 {
		b.reportUnsupportedValue(name)
	}
	return strings.Join(list, "")
}

// ruleTags returns the tags of a rule, which kops's Terraform output leaves out. kops tags each rule whose task is named from-…
// with its group's tags and the task's name. The Terraform label has lost that name's punctuation, so this function builds the
// candidate names and compares their labels.
func ruleTags(b *block, rule topology.SecurityGroupRule, peerCIDR string) topology.Tags {
	peers := map[string]topology.Tags{cmp.Or(peerCIDR, "0.0.0.0/0"): nil}
	if !rule.Peer.IsZero() {
		peers = b.groupTasks("source_security_group_id")
	}

	protocol := strings.Replace(rule.Protocol, "-1", "all", 1)
	portRanges := []string{fmt.Sprintf("%dto%d", rule.FromPort, rule.ToPort), "0to0"}

	for group, groupTags := range b.groupTasks("security_group_id") {
		for peer := range peers {
			from := peer
			to := group
			if rule.Direction == topology.Egress {
				from, to = to, from
			}

			for _, ports := range portRanges {
				name := fmt.Sprintf("from-%s-%s-%s-%s-%s", from, b.stringAttr("type"), protocol, ports, to)
				if labelOf(name) == b.label {
					return groupTags.With(topology.Tags{topology.TagName: name})
				}
			}
		}
	}

	b.problems = append(b.problems, "the tags of "+b.address())
	return nil
}

// groupTasks returns the tags of the kops tasks for the security group that an attribute names, by task name.
func (b *block) groupTasks(attribute string) map[string]topology.Tags {
	if group := b.referencedBlock(b.expression(attribute)); group != nil {
		return map[string]topology.Tags{group.resourceName(): group.tags()}
	}
	return b.overrideTasks(b.stringAttr(attribute))
}
