package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// describeNATGateways returns pending and available NAT gateways, and those in the other given states. AWS keeps listing failed and
// deleted ones for about an hour.
func (o *discovery) describeNATGateways(ctx context.Context, filters []ec2types.Filter, states ...string) ([]ec2types.NatGateway, error) {
	states = append(states, string(ec2types.NatGatewayStatePending), string(ec2types.NatGatewayStateAvailable))
	pages := ec2.NewDescribeNatGatewaysPaginator(o.clients.EC2, &ec2.DescribeNatGatewaysInput{
		Filter:     append(filters, awsapi.Filter("state", states...)),
		MaxResults: page1000,
	})
	return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeNatGatewaysOutput) []ec2types.NatGateway { return p.NatGateways })
}

// observeNATGateways reads the NAT gateways that the cluster owns or the manifest names by ID.
func observeNATGateways(ctx context.Context, o *discovery) error {
	describe := func(filters []ec2types.Filter) ([]ec2types.NatGateway, error) {
		return o.describeNATGateways(ctx, filters, string(ec2types.NatGatewayStateFailed))
	}
	idOf := func(gateway ec2types.NatGateway) *string { return gateway.NatGatewayId }

	gateways, err := describeAll(o.filterSets(topology.KindNATGateway, "nat-gateway-id"), describe, idOf)
	if err != nil {
		return fmt.Errorf("list the cluster's NAT gateways: %w", err)
	}

	for _, gateway := range gateways {
		if gateway.State == ec2types.NatGatewayStateFailed {
			o.failedCreations = append(o.failedCreations, aws.ToString(gateway.NatGatewayId))
		} else {
			o.natGateways = append(o.natGateways, gateway)
		}
	}
	return nil
}

// convertNATGateways adds the NAT gateways that the cluster owns or the manifest names by ID to the observed resources.
func convertNATGateways(o *discovery) {
	for _, gateway := range o.natGateways {
		id := aws.ToString(gateway.NatGatewayId)
		tags := ec2Tags(gateway.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindNATGateway, id: id, tags: tags, created: aws.ToTime(gateway.CreateTime)})
		if !ok {
			continue
		}

		o.addResource(id, topology.NATGateway{
			Name:      ident.name,
			Subnet:    o.refByID(gateway.SubnetId),
			ElasticIP: o.refByID(primaryAllocation(gateway)),
			Tags:      tags,
			Ownership: ident.owner,
		})
	}
}

// primaryAllocation returns the allocation ID of the Elastic IP that a NAT gateway was created with. Secondary addresses can be
// added later.
func primaryAllocation(gateway ec2types.NatGateway) *string {
	for _, address := range gateway.NatGatewayAddresses {
		if aws.ToBool(address.IsPrimary) {
			return address.AllocationId
		}
	}
	return firstOrZero(gateway.NatGatewayAddresses).AllocationId
}
