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

func observeDHCPOptions(ctx context.Context, o *discovery) error {
	pages := ec2.NewDescribeDhcpOptionsPaginator(o.clients.EC2, &ec2.DescribeDhcpOptionsInput{
		Filters:    o.ownershipFilters(),
		MaxResults: page1000,
	})
	sets, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeDhcpOptionsOutput) []ec2types.DhcpOptions { return p.DhcpOptions })
	if err != nil {
		return fmt.Errorf("list the cluster's DHCP options: %w", err)
	}

	o.dhcpOptions = sets
	return nil
}

// convertDHCPOptions adds the cluster's DHCP option sets to the observed resources.
func convertDHCPOptions(o *discovery) {
	for _, set := range o.dhcpOptions {
		id := aws.ToString(set.DhcpOptionsId)
		tags := ec2Tags(set.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindDHCPOptions, id: id, tags: tags})
		if !ok {
			continue
		}

		options := topology.DHCPOptions{Name: ident.name, Tags: tags, Ownership: ident.owner}
		for _, setting := range set.DhcpConfigurations {
			values := awsapi.MapToStrings(setting.Values, func(v ec2types.AttributeValue) *string { return v.Value })
			switch aws.ToString(setting.Key) {
			case "domain-name":
				options.DomainName = firstOrZero(values)
			case "domain-name-servers":
				options.DomainNameServers = values // not sorted: instances query them in this order
			}
		}
		o.addResource(id, options)
	}
}
