package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// internetGateways returns the handler for internet gateways.
func (e env) internetGateways() kindHandler {
	g := internetGateways{e.clients.EC2}
	return newKindHandler(handler[topology.InternetGateway]{
		find: func(ctx context.Context, t task[topology.InternetGateway]) ([]string, error) {
			out, err := g.api.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{Filters: e.ownedByNameFilters(t.want)})
			if err != nil {
				return nil, err
			}
			return awsapi.MapToStrings(out.InternetGateways, func(found ec2types.InternetGateway) *string {
				return found.InternetGatewayId
			}), nil
		},
		create: func(ctx context.Context, t task[topology.InternetGateway]) (string, error) {
			return callForID(ctx, g.api.CreateInternetGateway, &ec2.CreateInternetGatewayInput{
				TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeInternetGateway, t.want.Tags),
			}, func(out *ec2.CreateInternetGatewayOutput) *string { return out.InternetGateway.InternetGatewayId })
		},
		updateTags: e.tagEC2,
		fields:     []fieldUpdater[topology.InternetGateway]{{"vpc", g.attach, onCreateAndChange}},
		remove:     g.remove,
		notReady:   NotVisibleYet("the new gateway or its VPC"),
		inUse:      usedBy("a VPC"),
	})
}

type internetGateways struct{ api *ec2.Client }

// attach attaches the gateway to its VPC, and treats "already attached" as success. If the gateway is attached to a different
// VPC, the next plan shows that.
func (g internetGateways) attach(ctx context.Context, t task[topology.InternetGateway]) error {
	_, err := g.api.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{InternetGatewayId: &t.id, VpcId: t.idOf(t.want.VPC)})
	if err != nil && awsapi.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// remove detaches the gateway and deletes it. It reads the attachments again, because they may have changed since the plan was
// made.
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
