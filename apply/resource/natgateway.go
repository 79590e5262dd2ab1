package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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
		remove:     g.remove,
		inUse:      BusyWith("the NAT gateway"),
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
	return g.createWithToken(ctx, t.want.Ref(), in, send, g.checkLiveness)
}

// remove does not wait for the Elastic IP, which stays in use for about a minute. Releasing the address is retried until then.
func (g natGateways) remove(ctx context.Context, t task[topology.NATGateway]) error {
	if err := g.untagSubnet(ctx, t); err != nil {
		return fmt.Errorf("remove the gateway's ID from the tags of its subnet: %w", err)
	}

	_, err := g.clients.EC2.DeleteNatGateway(ctx, &ec2.DeleteNatGatewayInput{NatGatewayId: &t.id})
	return err
}

// untagSubnet removes the tag by which kops finds a gateway that it has created. While that tag names a deleted gateway, kops
// cannot create another one in the subnet.
func (g natGateways) untagSubnet(ctx context.Context, t task[topology.NATGateway]) error {
	subnet := t.idOf(t.have.Subnet)
	if subnet == nil || g.plan.IsTeardown() {
		return nil
	}

	_, err := g.clients.EC2.DeleteTags(ctx, &ec2.DeleteTagsInput{
		Resources: []string{*subnet},
		Tags:      []ec2types.Tag{{Key: aws.String("AssociatedNatgateway"), Value: &t.id}},
	})

	// Quorate's policy does not allow this on the subnets of others.
	if _, isDenied := awscall.DeniedAction(err); isDenied || awscall.IsNotFound(err) {
		return nil
	}
	return err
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
