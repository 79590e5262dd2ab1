package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// internetGateways returns the handler for internet gateways.
func (e env) internetGateways() kindHandler {
	g := internetGateways{e}
	return newKindHandler(handler[topology.InternetGateway]{
		find:       g.find,
		create:     g.create,
		updateTags: e.tagEC2,
		updaters: []fieldUpdater[topology.InternetGateway]{
			{
				fields:      []string{"vpc"},
				update:      g.attach,
				afterCreate: true,
			},
		},
		remove:   g.remove,
		notReady: NotVisibleYet("the new gateway or its VPC"),
		inUse:    usedBy("a VPC"),
	})
}

type internetGateways struct{ env }

func (g internetGateways) find(ctx context.Context, t task[topology.InternetGateway]) ([]string, error) {
	out, err := g.clients.EC2.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{Filters: g.ownedByNameFilters(t.want)})
	if err != nil {
		return nil, err
	}
	return awsapi.MapToStrings(out.InternetGateways, func(found ec2types.InternetGateway) *string { return found.InternetGatewayId }), nil
}

func (g internetGateways) create(ctx context.Context, t task[topology.InternetGateway]) (string, error) {
	out, err := g.clients.EC2.CreateInternetGateway(ctx, &ec2.CreateInternetGatewayInput{
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeInternetGateway, t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.InternetGateway.InternetGatewayId), nil
}

// attach attaches the gateway to its VPC, and treats "already attached" as success. If the gateway is attached to a different
// VPC, the next plan shows that.
func (g internetGateways) attach(ctx context.Context, t task[topology.InternetGateway]) error {
	_, err := g.clients.EC2.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{InternetGatewayId: &t.id, VpcId: t.idOf(t.want.VPC)})
	if awscall.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// remove detaches the gateway and deletes it. It reads the attachments again, because they may have changed since the plan was
// made.
func (g internetGateways) remove(ctx context.Context, t task[topology.InternetGateway]) error {
	out, err := g.clients.EC2.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{InternetGatewayIds: []string{t.id}})
	if err != nil {
		return fmt.Errorf("read the gateway's attachments: %w", err)
	}

	for _, gateway := range out.InternetGateways {
		for _, a := range gateway.Attachments {
			_, err := g.clients.EC2.DetachInternetGateway(ctx, &ec2.DetachInternetGatewayInput{InternetGatewayId: &t.id, VpcId: a.VpcId})
			if err := IgnoreNotFound(err, usedBy("a public address")); err != nil {
				return err
			}
		}
	}

	_, err = g.clients.EC2.DeleteInternetGateway(ctx, &ec2.DeleteInternetGatewayInput{InternetGatewayId: &t.id})
	return err
}
