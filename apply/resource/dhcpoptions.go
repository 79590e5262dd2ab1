package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// dhcpOptions returns the handler for DHCP option sets. Only their tags can be updated.
func (e env) dhcpOptions() kindHandler {
	api := e.clients.EC2
	return newKindHandler(handler[topology.DHCPOptions]{
		find: func(ctx context.Context, t task[topology.DHCPOptions]) ([]string, error) {
			out, err := api.DescribeDhcpOptions(ctx, &ec2.DescribeDhcpOptionsInput{Filters: e.ownedByNameFilters(t.want)})
			if err != nil {
				return nil, err
			}
			return awsapi.MapToStrings(out.DhcpOptions, func(d ec2types.DhcpOptions) *string { return d.DhcpOptionsId }), nil
		},
		create: func(ctx context.Context, t task[topology.DHCPOptions]) (string, error) {
			return callForID(ctx, api.CreateDhcpOptions, &ec2.CreateDhcpOptionsInput{
				DhcpConfigurations: []ec2types.NewDhcpConfiguration{
					{Key: aws.String("domain-name"), Values: []string{t.want.DomainName}},
					{Key: aws.String("domain-name-servers"), Values: t.want.DomainNameServers},
				},
				TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeDhcpOptions, t.want.Tags),
			}, func(out *ec2.CreateDhcpOptionsOutput) *string { return out.DhcpOptions.DhcpOptionsId })
		},
		updateTags: e.tagEC2,
		remove: sdkCall(api.DeleteDhcpOptions, func(t task[topology.DHCPOptions], in *ec2.DeleteDhcpOptionsInput) {
			in.DhcpOptionsId = &t.id
		}),
		inUse: usedBy("a VPC"),
	})
}
