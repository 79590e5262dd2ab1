package terraform

import (
	"cmp"
	"strings"

	"github.com/quorate/quorate/topology"
)

func convertRouteTable(b *block) topology.Resource {
	table := topology.RouteTable{Name: routeTableName(b), VPC: b.vpc(), Tags: b.tags(), Ownership: topology.Owned}
	for _, r := range b.referrers("aws_route", "route_table_id", b) {
		table.Routes = append(table.Routes, topology.Route{
			Destination: parsePrefix(cmp.Or(r.text("destination_ipv6_cidr_block"), r.text("destination_cidr_block"))),
			Target: cmp.Or(
				r.ref("gateway_id", b.sharedInternetGateway), r.ref("egress_only_gateway_id", b.sharedEgressOnlyGateway), r.ref("nat_gateway_id", b.sharedNATGateway),
				r.ref("instance_id", topology.Given), r.ref("transit_gateway_id", topology.Given), r.ref("vpc_peering_connection_id", topology.Given)),
		})
	}
	for _, association := range b.referrers("aws_route_table_association", "route_table_id", b) {
		table.Subnets = append(table.Subnets, association.ref("subnet_id", byID(topology.KindSubnet)))
	}
	table.Routes = topology.SortRoutes(table.Routes)
	table.Subnets = topology.SortRefs(table.Subnets)
	return table
}

// routeTableName does without the Name tag, which kops leaves out in a zone whose subnets are all shared.
func routeTableName(b *block) string {
	return cmp.Or(b.name(), strings.TrimSuffix(b.label, "-"+labelOf(b.clusterName()))+"."+b.clusterName())
}
