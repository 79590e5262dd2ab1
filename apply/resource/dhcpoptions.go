package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// dhcpOptions returns the handler for DHCP option sets. Only their tags can be updated.
func (e env) dhcpOptions() kindHandler {
	d := dhcpOptions{e}
	return newKindHandler(handler[topology.DHCPOptions]{
		find:       d.find,
		create:     d.create,
		updateTags: e.tagEC2,
		remove: sdkCall(e.clients.EC2.DeleteDhcpOptions, func(t task[topology.DHCPOptions], in *ec2.DeleteDhcpOptionsInput) {
			in.DhcpOptionsId = &t.id
		}),
		inUse: usedBy("a VPC"),
	})
}

type dhcpOptions struct{ env }

func (d dhcpOptions) find(ctx context.Context, t task[topology.DHCPOptions]) ([]string, error) {
	out, err := d.clients.EC2.DescribeDhcpOptions(ctx, &ec2.DescribeDhcpOptionsInput{Filters: d.ownedByNameFilters(t.want)})
	if err != nil {
		return nil, err
	}
	return awsapi.MapToStrings(out.DhcpOptions, func(found ec2types.DhcpOptions) *string { return found.DhcpOptionsId }), nil
}

func (d dhcpOptions) create(ctx context.Context, t task[topology.DHCPOptions]) (string, error) {
	out, err := d.clients.EC2.CreateDhcpOptions(ctx, &ec2.CreateDhcpOptionsInput{
		DhcpConfigurations: []ec2types.NewDhcpConfiguration{
			{Key: aws.String("domain-name"), Values: []string{t.want.DomainName}},
			{Key: aws.String("domain-name-servers"), Values: t.want.DomainNameServers},
		},
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeDhcpOptions, t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.DhcpOptions.DhcpOptionsId), nil
}
