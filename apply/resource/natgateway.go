package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// natGateways returns the handler for NAT gateways.
func (e env) natGateways() kindHandler {
	g := natGateways{e}
	return newKindHandler(handler[topology.NATGateway]{
		create: g.create,
		adopt: func(context.Context, task[topology.NATGateway], error) (string, error) {
			return "", condition.Wait(BusyWith("an older NAT gateway, which has the elastic IP"))
		},
		updateTags: e.tagEC2,
		// The Elastic IP stays in use for about a minute after the deletion. Releasing the address is retried until then.
		remove: sdkCall(e.clients.EC2.DeleteNatGateway, func(t task[topology.NATGateway], in *ec2.DeleteNatGatewayInput) {
			in.NatGatewayId = &t.id
		}),
		inUse: BusyWith("the NAT gateway"),
	})
}

type natGateways struct{ env }

// create does not wait for the gateway, which can be pending for a long time. Creating a route to it does.
func (g natGateways) create(ctx context.Context, t task[topology.NATGateway]) (string, error) {
	if id := t.idOf(t.want.Ref()); id != nil {
		return *id, nil
	}

	in := &ec2.CreateNatGatewayInput{
		SubnetId:          t.idOf(t.want.Subnet),
		AllocationId:      t.idOf(t.want.ElasticIP),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeNatgateway, t.want.Tags),
	}
	send := func(token string) (string, error) {
		in.ClientToken = &token
		out, err := g.clients.EC2.CreateNatGateway(ctx, in)
		if err != nil {
			return "", err
		}
		return aws.ToString(out.NatGateway.NatGatewayId), nil
	}
	return g.clientTokens().createWithToken(ctx, t.want.Ref(), in, send, g.checkLiveness)
}

// checkLiveness reports whether a NAT gateway is live (pending or available), dead (failed, deleting or deleted), or not
// listed by AWS. For a failed gateway it also returns AWS's reason as an error.
func (g natGateways) checkLiveness(ctx context.Context, id string) (liveness, error) {
	out, err := g.clients.EC2.DescribeNatGateways(ctx, &ec2.DescribeNatGatewaysInput{NatGatewayIds: []string{id}})
	if err != nil {
		return resourceNotVisible, err
	}
	if len(out.NatGateways) == 0 {
		return resourceNotVisible, nil
	}

	switch gateway := out.NatGateways[0]; gateway.State {
	case ec2types.NatGatewayStateFailed:
		return resourceDead, fmt.Errorf("AWS could not create NAT gateway %s: %s: %s",
			id, aws.ToString(gateway.FailureCode), aws.ToString(gateway.FailureMessage))
	case ec2types.NatGatewayStateDeleting, ec2types.NatGatewayStateDeleted:
		return resourceDead, nil
	default:
		return resourceLive, nil
	}
}
