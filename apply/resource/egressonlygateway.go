package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func (e env) egressOnlyGateways() row {
	api := e.clients.EC2
	lifeOf := func(ctx context.Context, id string) (life, error) {
		out, err := api.DescribeEgressOnlyInternetGateways(ctx, &ec2.DescribeEgressOnlyInternetGatewaysInput{EgressOnlyInternetGatewayIds: []string{id}})
		if err != nil || len(out.EgressOnlyInternetGateways) == 0 {
			return unseen, err
		}
		return alive, nil
	}
	return handled(handler[topology.EgressOnlyGateway]{
		// The gateway is made attached: AWS has no unattached ones.
		make: func(ctx context.Context, t task[topology.EgressOnlyGateway]) (string, error) {
			if id := t.idOf(t.want.Ref()); id != nil {
				return *id, nil
			}
			in := &ec2.CreateEgressOnlyInternetGatewayInput{
				VpcId: t.idOf(t.want.VPC), TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeEgressOnlyInternetGateway, t.want.Tags),
			}
			return e.tokens().make(ctx, t.want.Ref(), in, func(token string) (string, error) {
				in.ClientToken = &token
				return idFrom(ctx, api.CreateEgressOnlyInternetGateway, in, func(out *ec2.CreateEgressOnlyInternetGatewayOutput) *string {
					return out.EgressOnlyInternetGateway.EgressOnlyInternetGatewayId
				})
			}, lifeOf)
		},
		tag: e.tag,
		remove: calling(api.DeleteEgressOnlyInternetGateway, func(t task[topology.EgressOnlyGateway], in *ec2.DeleteEgressOnlyInternetGatewayInput) {
			in.EgressOnlyInternetGatewayId = &t.id
		}),
		late: vpcNew, inUse: usedBy("something"),
	})
}
