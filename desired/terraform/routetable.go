package terraform

import (
	"cmp"
	"strings"

	"github.com/quorate/quorate/topology"
)

func convertRouteTable(b *block) topology.Resource {
	table := topology.RouteTable{Name: routeTableName(b), VPC: b.vpcAttr(), Tags: b.tags(), Ownership: topology.Owned}
	for _, r := range b.findReferrers("aws_route", "route_table_id", b) {
		table.Routes = append(table.Routes, topology.Route{
			Destination: parsePrefix(cmp.Or(r.stringAttr("destination_ipv6_cidr_block"), r.stringAttr("destination_cidr_block"))),
			Target: cmp.Or(
				r.refAttr("gateway_id", b.sharedInternetGateway),
				r.refAttr("egress_only_gateway_id", b.sharedEgressOnlyGateway),
				r.refAttr("nat_gateway_id", b.sharedNATGateway),
				r.refAttr("instance_id", topology.Given),
				r.refAttr("transit_gateway_id", topology.Given),
				r.refAttr("vpc_peering_connection_id", topology.Given),
			),
		})
	}

	for _, association := range b.findReferrers("aws_route_table_association", "route_table_id", b) {
		table.Subnets = append(table.Subnets, association.refAttr("subnet_id", byID(topology.KindSubnet)))
	}

	table.Routes = topology.SortRoutes(table.Routes)
	table.Subnets = topology.SortRefs(table.Subnets)
	return table
}

// routeTableName returns the Name tag, or else derives the name from the Terraform label. kops omits the tag in a zone whose
// subnets all exist already.
func routeTableName(b *block) string {
	return cmp.Or(b.resourceName(), strings.TrimSuffix(b.label, "-"+labelOf(b.clusterName()))+"."+b.clusterName())
}
