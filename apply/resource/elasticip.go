package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// elasticIPs returns the handler for Elastic IPs. An address's ID is its allocation ID.
func (e env) elasticIPs() kindHandler {
	api := e.clients.EC2
	return newKindHandler(handler[topology.ElasticIP]{
		find: func(ctx context.Context, t task[topology.ElasticIP]) ([]string, error) { // a duplicate address would cost money
			out, err := api.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: e.ownedByNameFilters(t.want)})
			if err != nil {
				return nil, err
			}
			return awsapi.MapToStrings(out.Addresses, func(a ec2types.Address) *string { return a.AllocationId }), nil
		},
		create: func(ctx context.Context, t task[topology.ElasticIP]) (string, error) {
			return callForID(ctx, api.AllocateAddress, &ec2.AllocateAddressInput{
				Domain:            ec2types.DomainTypeVpc,
				TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeElasticIp, t.want.Tags),
			}, func(out *ec2.AllocateAddressOutput) *string { return out.AllocationId })
		},
		updateTags: e.tagEC2,
		remove:     sdkCall(api.ReleaseAddress, func(t task[topology.ElasticIP], in *ec2.ReleaseAddressInput) { in.AllocationId = &t.id }),
		inUse:      usedBy("a NAT gateway"),
	})
}
