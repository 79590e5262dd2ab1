package main

import (
	"cmp"

	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup/awstasks"

	"github.com/quorate/quorate/topology"
)

// routeTable has its routes and subnets, which are tasks of their own.
func (ts tasks) routeTable(t *awstasks.RouteTable) (topology.RouteTable, error) {
	table := topology.RouteTable{Name: fi.ValueOf(t.Name), VPC: vpcRef(t.VPC), Tags: t.Tags, Ownership: topology.Owned}
	for _, r := range all[*awstasks.Route](ts) {
		if fi.ValueOf(r.RouteTable.Name) == table.Name {
			table.Routes = append(table.Routes, topology.Route{Destination: prefix(cmp.Or(r.IPv6CIDR, r.CIDR)), Target: ts.target(r)})
		}
	}
	for _, a := range all[*awstasks.RouteTableAssociation](ts) {
		if fi.ValueOf(a.RouteTable.Name) == table.Name {
			table.Subnets = append(table.Subnets, subnetRef(a.Subnet))
		}
	}
	table.Routes, table.Subnets = topology.SortRoutes(table.Routes), topology.SortRefs(table.Subnets)
	return table, nil
}

// target is where a route leads. The gateways of a VPC are named like it: a given VPC has at most one of each.
func (ts tasks) target(r *awstasks.Route) topology.Ref {
	switch {
	case r.InternetGateway != nil:
		return topology.Ref{Kind: topology.KindInternetGateway, Name: ts.vpcOf(r.InternetGateway.VPC).Name}
	case r.EgressOnlyInternetGateway != nil:
		return topology.Ref{Kind: topology.KindEgressOnlyGateway, Name: ts.vpcOf(r.EgressOnlyInternetGateway.VPC).Name}
	case r.NatGateway != nil:
		return natGatewayRef(r.NatGateway)
	case r.Instance != nil:
		return topology.Given(fi.ValueOf(r.Instance.ID))
	case r.TransitGatewayID != nil:
		return topology.Given(*r.TransitGatewayID)
	}
	return topology.Given(fi.ValueOf(r.VPCPeeringConnectionID))
}
