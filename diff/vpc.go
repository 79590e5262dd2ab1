package diff

import (
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

var vpcFields = []fieldComparator{
	forbidChanges(condition.Of(condition.VPCRangeImmutable), "cidr"),
	compareFields(InPlace, "amazonIPv6", "dnsSupport", "dnsHostnames", "dhcpOptions"),
	missingTags,
}

// Only the VPC is compared, and a range cannot move to another one. The CIDR is the resource's name, so a different CIDR is a
// different resource.
var vpcCIDRFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a range"), "vpc"),
}

var dhcpOptionsFields = []fieldComparator{
	forbidChanges(
		condition.Of(condition.NotAdoptable, "change", "change the values of a DHCP option set"),
		"domainName", "domainNameServers",
	),
	missingTags,
}

var subnetFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a subnet"), "vpc"),
	forbidChanges(condition.Of(condition.SubnetImmutable, "field", "zone"), "zone"),
	forbidChanges(condition.Of(condition.SubnetImmutable, "field", "cidr"), "cidr"),
	classifyField("ipv6CIDR", classifyIPv6CIDR),
	compareFields(InPlace, "assignIPv6", "dns64", "hostnameType", "resourceNameA", "resourceNameAAAA"),
	missingTags,
}

// classifyIPv6CIDR allows adding an IPv6 range to a subnet. It forbids removing or changing one, which would disconnect
// everything that has an address in it.
func classifyIPv6CIDR(_, have string) (Effect, condition.Condition) {
	if have == "" {
		return InPlace, condition.Condition{}
	}
	return Forbid, condition.Of(condition.SubnetImmutable, "field", "ipv6CIDR")
}

var internetGatewayFields = []fieldComparator{
	classifyField("vpc", classifyGatewayAttachment),
	missingTags,
}

// classifyGatewayAttachment allows attaching a detached internet gateway. It forbids taking one away from another VPC.
func classifyGatewayAttachment(_, have topology.Ref) (Effect, condition.Condition) {
	if have.IsZero() {
		return InPlace, condition.Condition{}
	}
	return Forbid, condition.Of(condition.GatewayElsewhere)
}

var egressOnlyGatewayFields = []fieldComparator{
	forbidChanges(condition.Of(condition.NotAdoptable, "change", "move the gateway to another VPC"), "vpc"),
	missingTags,
}

var elasticIPFields = []fieldComparator{
	missingTags,
}

var natGatewayFields = []fieldComparator{
	compareFields(Replace, "subnet", "elasticIP"),
	missingTags,
}

var routeTableFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a route table"), "vpc"),
	compareWith(routeChanges),
	compareWith(associationChanges),
	missingTags,
}

// routeChanges returns the desired routes that are missing or have another target. Extra routes are ignored, because the
// Kubernetes cloud controller adds pod routes, and users add routes for VPC peering.
func routeChanges(want, have topology.RouteTable) []FieldChange {
	targets := map[string]string{}
	for _, route := range have.Routes {
		targets[route.Destination.String()] = route.Target.String()
	}

	var changes []FieldChange
	for _, route := range want.Routes {
		destination := route.Destination.String()
		if targets[destination] == route.Target.String() {
			continue
		}

		changes = append(changes, FieldChange{
			Path:   "routes[" + destination + "]",
			Have:   targets[destination],
			Want:   route.Target.String(),
			Effect: InPlace,
		})
	}
	return changes
}

// associationChanges returns the desired subnets that are not associated with the table. Other associations are left alone.
func associationChanges(want, have topology.RouteTable) []FieldChange {
	var changes []FieldChange
	for _, subnet := range lists.Subtract(want.Subnets, have.Subnets) {
		changes = append(changes, FieldChange{Path: "subnets[" + subnet.Name + "]", Want: "associated", Effect: InPlace})
	}
	return changes
}

var securityGroupFields = []fieldComparator{
	forbidChanges(condition.Of(condition.NotAdoptable, "change", "change the description of a security group"), "description"),
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a security group"), "vpc"),
	missingTags,
}

// Quorate names a rule after everything that it allows, so a changed rule is a new resource, and only its tags can differ.
var securityGroupRuleFields = []fieldComparator{
	missingTags,
}
