package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// egressOnlyGateways returns the handler for egress-only internet gateways.
func (e env) egressOnlyGateways() kindHandler {
	g := egressOnlyGateways{e}
	return newKindHandler(handler[topology.EgressOnlyGateway]{
		create:     g.create,
		updateTags: e.tagEC2,
		remove:     g.remove,
		notReady:   vpcNotPropagated,
		inUse:      usedBy("another resource"),
	})
}

type egressOnlyGateways struct{ env }

// create creates the gateway, which AWS attaches to the VPC in the same call.
func (g egressOnlyGateways) create(ctx context.Context, t task[topology.EgressOnlyGateway]) (string, error) {
	if id := t.idOf(t.want.Ref()); id != nil {
		return *id, nil
	}

	in := &ec2.CreateEgressOnlyInternetGatewayInput{
		VpcId:             t.idOf(t.want.VPC),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeEgressOnlyInternetGateway, t.want.Tags),
	}
	send := func(token string) (string, error) {
		in.ClientToken = &token
		out, err := g.clients.EC2.CreateEgressOnlyInternetGateway(ctx, in)
		if err != nil {
			return "", err
		}
		return aws.ToString(out.EgressOnlyInternetGateway.EgressOnlyInternetGatewayId), nil
	}
	return g.createWithToken(ctx, t.want.Ref(), in, send, g.checkLiveness)
}

// checkLiveness reports whether AWS lists the gateway.
func (g egressOnlyGateways) checkLiveness(ctx context.Context, id string) (liveness, error) {
	out, err := g.clients.EC2.DescribeEgressOnlyInternetGateways(ctx, &ec2.DescribeEgressOnlyInternetGatewaysInput{
		EgressOnlyInternetGatewayIds: []string{id},
	})
	if err != nil {
		return resourceNotVisible, err
	}
	if len(out.EgressOnlyInternetGateways) == 0 {
		return resourceNotVisible, nil
	}
	return resourceLive, nil
}

func (g egressOnlyGateways) remove(ctx context.Context, t task[topology.EgressOnlyGateway]) error {
	_, err := g.clients.EC2.DeleteEgressOnlyInternetGateway(ctx, &ec2.DeleteEgressOnlyInternetGatewayInput{
		EgressOnlyInternetGatewayId: &t.id,
	})
	return err
}
