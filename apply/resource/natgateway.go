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

func (e env) natGateways() row {
	api := e.clients.EC2
	return handled(handler[topology.NATGateway]{
		// The gateway may be pending for long; the routes to it wait.
		make: func(ctx context.Context, t task[topology.NATGateway]) (string, error) {
			if id := t.idOf(t.want.Ref()); id != nil {
				return *id, nil
			}
			in := &ec2.CreateNatGatewayInput{
				SubnetId: t.idOf(t.want.Subnet), AllocationId: t.idOf(t.want.ElasticIP), ConnectivityType: ec2types.ConnectivityTypePublic,
				TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeNatgateway, t.want.Tags),
			}
			return e.tokens().make(ctx, t.want.Ref(), in, func(token string) (string, error) {
				in.ClientToken = &token
				return idFrom(ctx, api.CreateNatGateway, in, func(out *ec2.CreateNatGatewayOutput) *string { return out.NatGateway.NatGatewayId })
			}, e.lifeOfNAT)
		},
		takeUp: func(context.Context, task[topology.NATGateway], error) (string, error) {
			return "", condition.Wait(BusyWith("an older NAT gateway, which has the elastic IP"))
		},
		tag: e.tag,
		// The elastic IP stays in use for a minute, and its release waits.
		remove: calling(api.DeleteNatGateway, func(t task[topology.NATGateway], in *ec2.DeleteNatGatewayInput) { in.NatGatewayId = &t.id }),
		inUse:  BusyWith("the NAT gateway"),
	})
}

func (e env) lifeOfNAT(ctx context.Context, id string) (life, error) {
	out, err := e.clients.EC2.DescribeNatGateways(ctx, &ec2.DescribeNatGatewaysInput{NatGatewayIds: []string{id}})
	if err != nil || len(out.NatGateways) == 0 {
		return unseen, err
	}
	switch gateway := out.NatGateways[0]; gateway.State {
	case ec2types.NatGatewayStateFailed:
		return dead, fmt.Errorf("AWS could not create NAT gateway %s: %s: %s", id, aws.ToString(gateway.FailureCode), aws.ToString(gateway.FailureMessage))
	case ec2types.NatGatewayStateDeleting, ec2types.NatGatewayStateDeleted:
		return dead, nil
	}
	return alive, nil
}
