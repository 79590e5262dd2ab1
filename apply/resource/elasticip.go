package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// elasticIPs returns the handler for Elastic IPs. An address's ID is its allocation ID.
func (e env) elasticIPs() kindHandler {
	a := elasticIPs{e}
	return newKindHandler(handler[topology.ElasticIP]{
		find:       a.find,
		create:     a.allocate,
		updateTags: e.tagEC2,
		remove: sdkCall(e.clients.EC2.ReleaseAddress, func(t task[topology.ElasticIP], in *ec2.ReleaseAddressInput) {
			in.AllocationId = &t.id
		}),
		inUse: usedBy("a NAT gateway"),
	})
}

type elasticIPs struct{ env }

// find searches for the address, because AllocateAddress takes no client token, and a duplicate would cost money.
func (a elasticIPs) find(ctx context.Context, t task[topology.ElasticIP]) ([]string, error) {
	out, err := a.clients.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: a.ownedByNameFilters(t.want)})
	if err != nil {
		return nil, err
	}
	return awsapi.MapToStrings(out.Addresses, func(found ec2types.Address) *string { return found.AllocationId }), nil
}

func (a elasticIPs) allocate(ctx context.Context, t task[topology.ElasticIP]) (string, error) {
	out, err := a.clients.EC2.AllocateAddress(ctx, &ec2.AllocateAddressInput{
		Domain:            ec2types.DomainTypeVpc,
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeElasticIp, t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.AllocationId), nil
}
