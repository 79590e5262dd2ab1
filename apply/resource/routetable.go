package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func (e env) routeTables() row {
	r := routeTables{e.clients.EC2}
	return handled(handler[topology.RouteTable]{
		// The call takes a token. It still checks first, in case the plan comes from an answer that lacked the table.
		find: func(ctx context.Context, t task[topology.RouteTable]) ([]string, error) {
			out, err := r.api.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: e.ours(t.want)})
			if err != nil {
				return nil, err
			}
			return awsapi.Texts(out.RouteTables, func(found ec2types.RouteTable) *string { return found.RouteTableId }), nil
		},
		make: func(ctx context.Context, t task[topology.RouteTable]) (string, error) {
			in := &ec2.CreateRouteTableInput{VpcId: t.idOf(t.want.VPC), TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeRouteTable, t.want.Tags)}
			return e.tokens().make(ctx, t.want.Ref(), in, func(token string) (string, error) {
				in.ClientToken = &token
				return idFrom(ctx, r.api.CreateRouteTable, in, func(out *ec2.CreateRouteTableOutput) *string { return out.RouteTable.RouteTableId })
			}, r.lifeOf)
		},
		tag: e.tag,
		// Routes are written before subnets are associated, so that no subnet ever has a table that leads nowhere.
		fields: []field[topology.RouteTable]{{"routes", r.setRoutes, always}, {"subnets", r.associate, always}},
		remove: r.remove,
		late:   NotKnown("the new route table"), inUse: usedBy("a subnet"),
	})
}

type routeTables struct{ api *ec2.Client }

func (r routeTables) lifeOf(ctx context.Context, id string) (life, error) {
	out, err := r.api.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{RouteTableIds: []string{id}})
	if err != nil || len(out.RouteTables) == 0 {
		return unseen, err
	}
	return alive, nil
}

// setRoutes makes each route, or turns the one to the same destination to the wanted
// target.
func (r routeTables) setRoutes(ctx context.Context, t task[topology.RouteTable]) error {
	for _, route := range missing(t.want.Routes, t.have.Routes) {
		in, err := routeInput(t.id, route, aws.ToString(t.idOf(route.Target)))
		if err != nil {
			return err
		}
		_, err = r.api.CreateRoute(ctx, in)
		if err != nil && awsapi.AlreadyExists(err) {
			_, err = r.api.ReplaceRoute(ctx, replacing(in))
		}
		if err != nil {
			return WaitIfBusy(err, BusyWith(route.Target.String()))
		}
	}
	return nil
}

// routeInput puts the target where AWS wants it by what its id begins with.
func routeInput(table string, route topology.Route, target string) (*ec2.CreateRouteInput, error) {
	in := &ec2.CreateRouteInput{RouteTableId: &table}
	if destination := aws.String(route.Destination.String()); route.Destination.Addr().Is4() {
		in.DestinationCidrBlock = destination
	} else {
		in.DestinationIpv6CidrBlock = destination
	}
	kind, _, _ := strings.Cut(target, "-")
	places := map[string]**string{
		"igw": &in.GatewayId, "vgw": &in.GatewayId, "nat": &in.NatGatewayId, "tgw": &in.TransitGatewayId, "pcx": &in.VpcPeeringConnectionId,
		"eigw": &in.EgressOnlyInternetGatewayId, "i": &in.InstanceId, "eni": &in.NetworkInterfaceId,
	}
	if places[kind] == nil {
		return nil, fmt.Errorf("a route cannot lead to %s", target)
	}
	*places[kind] = &target
	return in, nil
}

func replacing(in *ec2.CreateRouteInput) *ec2.ReplaceRouteInput {
	return &ec2.ReplaceRouteInput{
		RouteTableId: in.RouteTableId, DestinationCidrBlock: in.DestinationCidrBlock, DestinationIpv6CidrBlock: in.DestinationIpv6CidrBlock,
		GatewayId: in.GatewayId, NatGatewayId: in.NatGatewayId, TransitGatewayId: in.TransitGatewayId, VpcPeeringConnectionId: in.VpcPeeringConnectionId,
		EgressOnlyInternetGatewayId: in.EgressOnlyInternetGatewayId, InstanceId: in.InstanceId, NetworkInterfaceId: in.NetworkInterfaceId,
	}
}

// associate gives the subnets this table, also those that have another one.
func (r routeTables) associate(ctx context.Context, t task[topology.RouteTable]) error {
	for _, subnet := range t.idsOf(missing(t.want.Subnets, t.have.Subnets)) {
		_, err := r.api.AssociateRouteTable(ctx, &ec2.AssociateRouteTableInput{RouteTableId: &t.id, SubnetId: &subnet})
		if err != nil && awsapi.AlreadyExists(err) {
			err = r.reassociate(ctx, t.id, subnet)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reassociate moves the subnet over from the table it has, in one call, so that it is
// never without.
func (r routeTables) reassociate(ctx context.Context, table, subnet string) error {
	out, err := r.api.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{
		Filters: []ec2types.Filter{awsapi.Filter("association.subnet-id", subnet)},
	})
	if err != nil {
		return err
	}
	for _, other := range out.RouteTables {
		for _, a := range other.Associations {
			if aws.ToString(a.SubnetId) != subnet {
				continue
			}
			if aws.ToString(other.RouteTableId) == table {
				return nil
			}
			_, err := r.api.ReplaceRouteTableAssociation(ctx, &ec2.ReplaceRouteTableAssociationInput{
				AssociationId: a.RouteTableAssociationId, RouteTableId: &table,
			})
			return err
		}
	}
	return condition.Wait(NotShown("the subnet's route table"))
}

// remove takes the table from its subnets first; they fall back to the VPC's main
// table, which nothing of ours uses.
func (r routeTables) remove(ctx context.Context, t task[topology.RouteTable]) error {
	out, err := r.api.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{RouteTableIds: []string{t.id}})
	if err != nil {
		return err
	}
	for _, table := range out.RouteTables {
		for _, a := range table.Associations {
			_, err := r.api.DisassociateRouteTable(ctx, &ec2.DisassociateRouteTableInput{AssociationId: a.RouteTableAssociationId})
			if err != nil && !awsapi.NotFound(err) {
				return err
			}
		}
	}
	_, err = r.api.DeleteRouteTable(ctx, &ec2.DeleteRouteTableInput{RouteTableId: &t.id})
	return err
}
