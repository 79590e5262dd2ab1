package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeNATGateways leaves out what AWS still shows for an hour after it failed or went.
func observeNATGateways(ctx context.Context, o *observation) (err error) {
	alive := awsapi.Filter("state", string(ec2types.NatGatewayStatePending), string(ec2types.NatGatewayStateAvailable))
	o.natGateways, err = union(o.lookups(topology.KindNATGateway, "nat-gateway-id"), func(filters []ec2types.Filter) ([]ec2types.NatGateway, error) {
		pages := ec2.NewDescribeNatGatewaysPaginator(o.clients.EC2, &ec2.DescribeNatGatewaysInput{Filter: append(filters, alive), MaxResults: page1000})
		return awsapi.All(ctx, pages, func(p *ec2.DescribeNatGatewaysOutput) []ec2types.NatGateway { return p.NatGateways })
	}, func(found ec2types.NatGateway) *string { return found.NatGatewayId })
	return err
}

func convertNATGateways(o *observation) {
	for _, n := range o.natGateways {
		id := aws.ToString(n.NatGatewayId)
		tags := ec2Tags(n.Tags)
		who, ok := o.identify(candidate{topology.KindNATGateway, id, tags, aws.ToTime(n.CreateTime)})
		if ok {
			o.add(id, topology.NATGateway{
				Name: who.name, Subnet: o.ref(n.SubnetId), ElasticIP: o.ref(primaryAllocation(n)), Tags: tags, Ownership: who.owner,
			})
		}
	}
}

// primaryAllocation is the address that a gateway was made with; others can be added
// to it later.
func primaryAllocation(n ec2types.NatGateway) *string {
	for _, a := range n.NatGatewayAddresses {
		if aws.ToBool(a.IsPrimary) {
			return a.AllocationId
		}
	}
	return first(n.NatGatewayAddresses).AllocationId
}
