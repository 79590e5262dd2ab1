package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// egressOnlyGateways returns the handler for egress-only internet gateways.
func (e env) egressOnlyGateways() kindHandler {
	api := e.clients.EC2
	checkLiveness := func(ctx context.Context, id string) (liveness, error) {
		out, err := api.DescribeEgressOnlyInternetGateways(ctx, &ec2.DescribeEgressOnlyInternetGatewaysInput{
			EgressOnlyInternetGatewayIds: []string{id},
		})
		if err != nil || len(out.EgressOnlyInternetGateways) == 0 {
			return resourceNotVisible, err
		}
		return resourceLive, nil
	}

	return newKindHandler(handler[topology.EgressOnlyGateway]{
		// AWS attaches the gateway to the VPC as part of creating it.
		create: func(ctx context.Context, t task[topology.EgressOnlyGateway]) (string, error) {
			if id := t.idOf(t.want.Ref()); id != nil {
				return *id, nil
			}

			in := &ec2.CreateEgressOnlyInternetGatewayInput{
				VpcId:             t.idOf(t.want.VPC),
				TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeEgressOnlyInternetGateway, t.want.Tags),
			}
			return e.clientTokens().createWithToken(ctx, t.want.Ref(), in, func(token string) (string, error) {
				in.ClientToken = &token
				return callForID(ctx, api.CreateEgressOnlyInternetGateway, in, func(out *ec2.CreateEgressOnlyInternetGatewayOutput) *string {
					return out.EgressOnlyInternetGateway.EgressOnlyInternetGatewayId
				})
			}, checkLiveness)
		},
		updateTags: e.tagEC2,
		remove: sdkCall(api.DeleteEgressOnlyInternetGateway,
			func(t task[topology.EgressOnlyGateway], in *ec2.DeleteEgressOnlyInternetGatewayInput) {
				in.EgressOnlyInternetGatewayId = &t.id
			}),
		notReady: vpcNotPropagated,
		inUse:    usedBy("something"),
	})
}
