package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func (e env) internetGateways() row {
	g := internetGateways{e.clients.EC2}
	return handled(handler[topology.InternetGateway]{
		find: func(ctx context.Context, t task[topology.InternetGateway]) ([]string, error) {
			out, err := g.api.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{Filters: e.ours(t.want)})
			if err != nil {
				return nil, err
			}
			return awsapi.Texts(out.InternetGateways, func(found ec2types.InternetGateway) *string { return found.InternetGatewayId }), nil
		},
		make: func(ctx context.Context, t task[topology.InternetGateway]) (string, error) {
			return idFrom(ctx, g.api.CreateInternetGateway, &ec2.CreateInternetGatewayInput{
				TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeInternetGateway, t.want.Tags),
			}, func(out *ec2.CreateInternetGatewayOutput) *string { return out.InternetGateway.InternetGatewayId })
		},
		tag:    e.tag,
		fields: []field[topology.InternetGateway]{{"vpc", g.attach, always}},
		remove: g.remove,
		late:   NotKnown("the new gateway or its VPC"), inUse: usedBy("a VPC"),
	})
}

type internetGateways struct{ api *ec2.Client }

// attach is done when AWS says that it was: a gateway has at most one VPC, and that
// ours hangs elsewhere is for the next plan to see.
func (g internetGateways) attach(ctx context.Context, t task[topology.InternetGateway]) error {
	_, err := g.api.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{InternetGatewayId: &t.id, VpcId: t.idOf(t.want.VPC)})
	if err != nil && awsapi.AlreadyExists(err) {
		return nil
	}
	return err
}

// remove detaches the gateway from whatever it is attached to now, which may be less
// than was seen when the plan was made.
func (g internetGateways) remove(ctx context.Context, t task[topology.InternetGateway]) error {
	out, err := g.api.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{InternetGatewayIds: []string{t.id}})
	if err != nil {
		return err
	}
	for _, gateway := range out.InternetGateways {
		for _, a := range gateway.Attachments {
			_, err := g.api.DetachInternetGateway(ctx, &ec2.DetachInternetGatewayInput{InternetGatewayId: &t.id, VpcId: a.VpcId})
			if err := IgnoreNotFound(err, usedBy("a public address")); err != nil {
				return err
			}
		}
	}
	_, err = g.api.DeleteInternetGateway(ctx, &ec2.DeleteInternetGatewayInput{InternetGatewayId: &t.id})
	return err
}
