package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeNATGateways reads the pending and available NAT gateways. AWS keeps listing failed and deleted ones for about an hour.
func observeNATGateways(ctx context.Context, o *discovery) (err error) {
	alive := awsapi.Filter("state", string(ec2types.NatGatewayStatePending), string(ec2types.NatGatewayStateAvailable))
	o.natGateways, err = describeAll(o.filterSets(topology.KindNATGateway, "nat-gateway-id"),
		func(filters []ec2types.Filter) ([]ec2types.NatGateway, error) {
			pages := ec2.NewDescribeNatGatewaysPaginator(o.clients.EC2, &ec2.DescribeNatGatewaysInput{
				Filter:     append(filters, alive),
				MaxResults: page1000,
			})
			return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeNatGatewaysOutput) []ec2types.NatGateway { return p.NatGateways })
		}, func(found ec2types.NatGateway) *string { return found.NatGatewayId })
	return err
}

// convertNATGateways adds the NAT gateways that the cluster owns or the manifest names by ID to the observed resources.
func convertNATGateways(o *discovery) {
	for _, n := range o.natGateways {
		id := aws.ToString(n.NatGatewayId)
		tags := ec2Tags(n.Tags)
		ident, ok := o.identifyResource(candidate{topology.KindNATGateway, id, tags, aws.ToTime(n.CreateTime)})
		if ok {
			o.addResource(id, topology.NATGateway{
				Name:      ident.name,
				Subnet:    o.refByID(n.SubnetId),
				ElasticIP: o.refByID(primaryAllocation(n)),
				Tags:      tags,
				Ownership: ident.owner,
			})
		}
	}
}

// primaryAllocation returns the allocation ID of the Elastic IP that a NAT gateway was created with. Secondary addresses can be
// added later.
func primaryAllocation(n ec2types.NatGateway) *string {
	for _, a := range n.NatGatewayAddresses {
		if aws.ToBool(a.IsPrimary) {
			return a.AllocationId
		}
	}
	return firstOrZero(n.NatGatewayAddresses).AllocationId
}
