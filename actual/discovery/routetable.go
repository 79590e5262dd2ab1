package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func observeRouteTables(ctx context.Context, o *discovery) error {
	tables, err := o.describeRouteTables(ctx, o.ownershipFilters()...)
	if err != nil {
		return fmt.Errorf("list the cluster's route tables: %w", err)
	}

	o.routeTables = tables
	return nil
}

func (o *discovery) describeRouteTables(ctx context.Context, filters ...ec2types.Filter) ([]ec2types.RouteTable, error) {
	pages := ec2.NewDescribeRouteTablesPaginator(o.clients.EC2, &ec2.DescribeRouteTablesInput{Filters: filters, MaxResults: page100})
	return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeRouteTablesOutput) []ec2types.RouteTable { return p.RouteTables })
}

// convertRouteTables adds the cluster's route tables, with their routes and subnets, to the observed resources.
func convertRouteTables(o *discovery) {
	for _, table := range o.routeTables {
		id := aws.ToString(table.RouteTableId)
		tags := ec2Tags(table.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindRouteTable, id: id, tags: tags})
		if !ok {
			continue
		}

		o.addResource(id, topology.RouteTable{
			Name:      ident.name,
			VPC:       o.refByID(table.VpcId),
			Routes:    o.convertRoutes(id, table.Routes),
			Subnets:   o.associatedSubnets(table),
			Tags:      tags,
			Ownership: ident.owner,
		})
	}
}

// convertRoutes converts the explicitly added routes of a table. It skips local routes, routes propagated by a virtual private
// gateway, and routes to prefix lists, which belong to gateway endpoints.
func (o *discovery) convertRoutes(table string, list []ec2types.Route) []topology.Route {
	var routes []topology.Route
	for _, route := range list {
		isLocal := aws.ToString(route.GatewayId) == "local"
		isPropagated := route.Origin == ec2types.RouteOriginEnableVgwRoutePropagation
		if isLocal || isPropagated || route.DestinationPrefixListId != nil {
			continue
		}

		destination := o.parseCIDR(table, firstNonEmpty(route.DestinationCidrBlock, route.DestinationIpv6CidrBlock))
		routes = append(routes, topology.Route{Destination: destination, Target: o.refByID(routeTarget(route))})
	}
	return topology.SortRoutes(routes)
}

// routeTarget returns the ID of a route's target. The order matters, because a route to an instance also has the ID of the
// instance's network interface.
func routeTarget(route ec2types.Route) *string {
	return firstNonEmpty(
		route.GatewayId,
		route.NatGatewayId,
		route.TransitGatewayId,
		route.EgressOnlyInternetGatewayId,
		route.VpcPeeringConnectionId,
		route.InstanceId,
		route.NetworkInterfaceId,
		route.LocalGatewayId,
		route.CarrierGatewayId,
		route.CoreNetworkArn,
	)
}

// firstNonEmpty returns the first string that is neither nil nor empty, or nil.
func firstNonEmpty(texts ...*string) *string {
	for _, text := range texts {
		if aws.ToString(text) != "" {
			return text
		}
	}
	return nil
}

// associatedSubnets returns the subnets that are associated, or being associated, with a route table. It skips the main
// association, which has no subnet.
func (o *discovery) associatedSubnets(table ec2types.RouteTable) []topology.Ref {
	var subnets []topology.Ref
	for _, association := range table.Associations {
		if association.SubnetId != nil && isActiveAssociation(association) {
			subnets = append(subnets, o.refByID(association.SubnetId))
		}
	}
	return topology.SortRefs(subnets)
}

func isActiveAssociation(association ec2types.RouteTableAssociation) bool {
	return association.AssociationState == nil ||
		association.AssociationState.State == ec2types.RouteTableAssociationStateCodeAssociated ||
		association.AssociationState.State == ec2types.RouteTableAssociationStateCodeAssociating
}
