package terraform

import (
	"cmp"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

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
	return topology.Route{Destination: parsePrefix(destination), Target: target}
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
