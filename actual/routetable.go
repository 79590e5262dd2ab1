package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func observeRouteTables(ctx context.Context, o *discovery) (err error) {
	pages := ec2.NewDescribeRouteTablesPaginator(o.clients.EC2, &ec2.DescribeRouteTablesInput{
		Filters:    o.ownershipFilters(),
		MaxResults: page100,
	})
	o.routeTables, err = awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeRouteTablesOutput) []ec2types.RouteTable { return p.RouteTables })
	return err
}

// convertRouteTables adds the cluster's route tables, with their routes and subnets, to the observed resources.
func convertRouteTables(o *discovery) {
	for _, t := range o.routeTables {
		id := aws.ToString(t.RouteTableId)
		tags := ec2Tags(t.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindRouteTable, id: id, tags: tags})
		if !ok {
			continue
		}

		o.addResource(id, topology.RouteTable{
			Name:      ident.name,
			VPC:       o.refByID(t.VpcId),
			Routes:    o.convertRoutes(id, t.Routes),
			Subnets:   o.associatedSubnets(t),
			Tags:      tags,
			Ownership: ident.owner,
		})
	}
}

// convertRoutes converts the explicitly added routes of a table. It skips local routes, routes propagated by a virtual private
// gateway, and routes to prefix lists, which belong to gateway endpoints.
func (o *discovery) convertRoutes(table string, list []ec2types.Route) []topology.Route {
	var routes []topology.Route
	for _, r := range list {
		if aws.ToString(r.GatewayId) == "local" ||
			r.Origin == ec2types.RouteOriginEnableVgwRoutePropagation ||
			r.DestinationPrefixListId != nil {
			continue
		}

		destination := o.parseCIDR(table, firstNonEmpty(r.DestinationCidrBlock, r.DestinationIpv6CidrBlock))
		routes = append(routes, topology.Route{Destination: destination, Target: o.refByID(routeTarget(r))})
	}
	return topology.SortRoutes(routes)
}

// routeTarget returns the ID of a route's target. The order matters, because a route to an instance also has the ID of the
// instance's network interface.
func routeTarget(r ec2types.Route) *string {
	return firstNonEmpty(r.GatewayId, r.NatGatewayId, r.TransitGatewayId, r.EgressOnlyInternetGatewayId, r.VpcPeeringConnectionId,
		r.InstanceId, r.NetworkInterfaceId, r.LocalGatewayId, r.CarrierGatewayId, r.CoreNetworkArn)
}

// firstNonEmpty returns the first string that is neither nil nor empty, or nil.
func firstNonEmpty(texts ...*string) *string {
	for _, t := range texts {
		if aws.ToString(t) != "" {
			return t
		}
	}
	return nil
}

// associatedSubnets returns the subnets that are associated, or being associated, with a route table. It skips the main
// association, which has no subnet.
func (o *discovery) associatedSubnets(t ec2types.RouteTable) []topology.Ref {
	var subnets []topology.Ref
	for _, a := range t.Associations {
		isActive := a.AssociationState == nil ||
			a.AssociationState.State == ec2types.RouteTableAssociationStateCodeAssociated ||
			a.AssociationState.State == ec2types.RouteTableAssociationStateCodeAssociating
		if a.SubnetId != nil && isActive {
			subnets = append(subnets, o.refByID(a.SubnetId))
		}
	}
	return topology.SortRefs(subnets)
}
