package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// routeTables returns the handler for route tables, including their routes and subnet associations.
func (e env) routeTables() kindHandler {
	r := routeTables{e}
	return newKindHandler(handler[topology.RouteTable]{
		find:       r.find,
		create:     r.create,
		updateTags: e.tagEC2,
		// Routes are created before subnets are associated, so that a subnet never uses a table without routes.
		updaters: []fieldUpdater[topology.RouteTable]{
			{
				fields:      []string{"routes"},
				update:      r.setRoutes,
				afterCreate: true,
			},
			{
				fields:      []string{"subnets"},
				update:      r.associateSubnets,
				afterCreate: true,
			},
		},
		remove:   r.remove,
		notReady: NotVisibleYet("the new route table"),
		inUse:    usedBy("a subnet"),
	})
}

type routeTables struct{ env }

// find searches for the table although CreateRouteTable accepts a client token, in case the plan is based on a stale read that
// missed it.
func (r routeTables) find(ctx context.Context, t task[topology.RouteTable]) ([]string, error) {
	out, err := r.clients.EC2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: r.ownedByNameFilters(t.want)})
	if err != nil {
		return nil, err
	}
	return awsapi.MapToStrings(out.RouteTables, func(found ec2types.RouteTable) *string { return found.RouteTableId }), nil
}

func (r routeTables) create(ctx context.Context, t task[topology.RouteTable]) (string, error) {
	in := &ec2.CreateRouteTableInput{
		VpcId:             t.idOf(t.want.VPC),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeRouteTable, t.want.Tags),
	}
	send := func(token string) (string, error) {
		in.ClientToken = &token
		out, err := r.clients.EC2.CreateRouteTable(ctx, in)
		if err != nil {
			return "", err
		}
		return aws.ToString(out.RouteTable.RouteTableId), nil
	}
	return r.createWithToken(ctx, t.want.Ref(), in, send, r.checkLiveness)
}

// checkLiveness reports whether AWS lists the route table (resourceLive) or not (resourceNotVisible).
func (r routeTables) checkLiveness(ctx context.Context, id string) (liveness, error) {
	out, err := r.clients.EC2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{RouteTableIds: []string{id}})
	if err != nil {
		return resourceNotVisible, err
	}
	if len(out.RouteTables) == 0 {
		return resourceNotVisible, nil
	}
	return resourceLive, nil
}

// setRoutes creates the missing routes. If a route to the same destination exists, it replaces that route's target.
func (r routeTables) setRoutes(ctx context.Context, t task[topology.RouteTable]) error {
	for _, route := range lists.Subtract(t.want.Routes, t.have.Routes) {
		in, err := routeInput(t.id, route, aws.ToString(t.idOf(route.Target)))
		if err != nil {
			return err
		}

		_, err = r.clients.EC2.CreateRoute(ctx, in)
		if awscall.IsAlreadyExists(err) {
			_, err = r.clients.EC2.ReplaceRoute(ctx, replaceRouteInput(in))
		}
		if err != nil {
			err = fmt.Errorf("set the route to %s: %w", route.Destination, err)
			return RequeueIfBusy(err, BusyWith(route.Target.String()))
		}
	}
	return nil
}

// routeInput builds a CreateRoute request. The prefix of the target's ID, such as "nat", selects the field that holds it.
func routeInput(table string, route topology.Route, target string) (*ec2.CreateRouteInput, error) {
	in := &ec2.CreateRouteInput{RouteTableId: &table}
	if destination := aws.String(route.Destination.String()); route.Destination.Addr().Is4() {
		in.DestinationCidrBlock = destination
	} else {
		in.DestinationIpv6CidrBlock = destination
	}

	prefix, _, _ := strings.Cut(target, "-")
	switch prefix {
	case "igw", "vgw":
		in.GatewayId = &target
	case "nat":
		in.NatGatewayId = &target
	case "tgw":
		in.TransitGatewayId = &target
	case "pcx":
		in.VpcPeeringConnectionId = &target
	case "eigw":
		in.EgressOnlyInternetGatewayId = &target
	case "i":
		in.InstanceId = &target
	case "eni":
		in.NetworkInterfaceId = &target
	default:
		return nil, fmt.Errorf("a route cannot lead to %s", target)
	}
	return in, nil
}

func replaceRouteInput(in *ec2.CreateRouteInput) *ec2.ReplaceRouteInput {
	return &ec2.ReplaceRouteInput{
		RouteTableId:                in.RouteTableId,
		DestinationCidrBlock:        in.DestinationCidrBlock,
		DestinationIpv6CidrBlock:    in.DestinationIpv6CidrBlock,
		GatewayId:                   in.GatewayId,
		NatGatewayId:                in.NatGatewayId,
		TransitGatewayId:            in.TransitGatewayId,
		VpcPeeringConnectionId:      in.VpcPeeringConnectionId,
		EgressOnlyInternetGatewayId: in.EgressOnlyInternetGatewayId,
		InstanceId:                  in.InstanceId,
		NetworkInterfaceId:          in.NetworkInterfaceId,
	}
}

// associateSubnets associates the desired subnets with the table, including subnets that currently use another table.
func (r routeTables) associateSubnets(ctx context.Context, t task[topology.RouteTable]) error {
	for _, subnet := range t.idsOf(lists.Subtract(t.want.Subnets, t.have.Subnets)) {
		_, err := r.clients.EC2.AssociateRouteTable(ctx, &ec2.AssociateRouteTableInput{RouteTableId: &t.id, SubnetId: &subnet})
		if awscall.IsAlreadyExists(err) {
			err = r.replaceAssociation(ctx, t.id, subnet)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceAssociation moves a subnet from its current route table to the given one. It uses a single call, so that the subnet
// always has a table.
func (r routeTables) replaceAssociation(ctx context.Context, table, subnet string) error {
	out, err := r.clients.EC2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{
		Filters: []ec2types.Filter{awsapi.Filter("association.subnet-id", subnet)},
	})
	if err != nil {
		return fmt.Errorf("find the route table of %s: %w", subnet, err)
	}

	for _, other := range out.RouteTables {
		for _, association := range other.Associations {
			if aws.ToString(association.SubnetId) != subnet {
				continue
			}
			if aws.ToString(other.RouteTableId) == table {
				return nil
			}

			_, err := r.clients.EC2.ReplaceRouteTableAssociation(ctx, &ec2.ReplaceRouteTableAssociationInput{
				AssociationId: association.RouteTableAssociationId,
				RouteTableId:  &table,
			})
			return err
		}
	}
	return condition.Wait(NotVisibleYet("the subnet's route table"))
}

// remove disassociates the table from its subnets and deletes it. The subnets fall back to the VPC's main route table, which the
// cluster does not otherwise use.
func (r routeTables) remove(ctx context.Context, t task[topology.RouteTable]) error {
	out, err := r.clients.EC2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{RouteTableIds: []string{t.id}})
	if err != nil {
		return fmt.Errorf("read the table's associations: %w", err)
	}

	for _, table := range out.RouteTables {
		for _, association := range table.Associations {
			_, err := r.clients.EC2.DisassociateRouteTable(ctx, &ec2.DisassociateRouteTableInput{
				AssociationId: association.RouteTableAssociationId,
			})
			if err != nil && !awscall.IsNotFound(err) {
				return fmt.Errorf("disassociate %s: %w", aws.ToString(association.SubnetId), err)
			}
		}
	}

	_, err = r.clients.EC2.DeleteRouteTable(ctx, &ec2.DeleteRouteTableInput{RouteTableId: &t.id})
	return err
}
