package discovery

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func observeSubnets(ctx context.Context, o *discovery) error {
	describe := func(filters []ec2types.Filter) ([]ec2types.Subnet, error) {
		pages := ec2.NewDescribeSubnetsPaginator(o.clients.EC2, &ec2.DescribeSubnetsInput{Filters: filters, MaxResults: page1000})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSubnetsOutput) []ec2types.Subnet { return p.Subnets })
	}
	idOf := func(subnet ec2types.Subnet) *string { return subnet.SubnetId }

	subnets, err := describeAll(o.filterSets(topology.KindSubnet, "subnet-id"), describe, idOf)
	if err != nil {
		return fmt.Errorf("list the cluster's subnets: %w", err)
	}

	o.subnets = subnets
	return nil
}

// convertSubnets adds the subnets that the cluster owns or the manifest names by ID to the observed resources.
func convertSubnets(o *discovery) {
	for _, subnet := range o.subnets {
		id := aws.ToString(subnet.SubnetId)
		tags := ec2Tags(subnet.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindSubnet, id: id, tags: tags})
		if !ok {
			continue
		}

		names := valueOrZero(subnet.PrivateDnsNameOptionsOnLaunch)
		o.addResource(id, topology.Subnet{
			Name:             ident.name,
			VPC:              o.refByID(subnet.VpcId),
			Zone:             aws.ToString(subnet.AvailabilityZone),
			CIDR:             o.parseCIDR(id, subnet.CidrBlock),
			IPv6CIDR:         o.ipv6CIDR(ident.name, subnet),
			AssignIPv6:       aws.ToBool(subnet.AssignIpv6AddressOnCreation),
			DNS64:            aws.ToBool(subnet.EnableDns64),
			HostnameType:     string(cmp.Or(names.HostnameType, ec2types.HostnameTypeIpName)),
			ResourceNameA:    aws.ToBool(names.EnableResourceNameDnsARecord),
			ResourceNameAAAA: aws.ToBool(names.EnableResourceNameDnsAAAARecord),
			Tags:             tags,
			Ownership:        ident.owner,
		})
	}
}

// inactiveCIDRStates are the states of a CIDR block that has failed, or is being or has been removed from a subnet.
var inactiveCIDRStates = []ec2types.SubnetCidrBlockStateCode{
	ec2types.SubnetCidrBlockStateCodeDisassociating, ec2types.SubnetCidrBlockStateCodeDisassociated,
	ec2types.SubnetCidrBlockStateCodeFailing, ec2types.SubnetCidrBlockStateCodeFailed,
}

// ipv6CIDR returns a subnet's IPv6 CIDR, or "" if it has none. A CIDR in the VPC's Amazon-provided block is written as "/64#K",
// because a manifest cannot know that block in advance. If the manifest has a literal CIDR for the subnet, the result is
// literal too.
func (o *discovery) ipv6CIDR(name string, subnet ec2types.Subnet) string {
	for _, association := range subnet.Ipv6CidrBlockAssociationSet {
		if slices.Contains(inactiveCIDRStates, valueOrZero(association.Ipv6CidrBlockState).State) {
			continue
		}

		cidr, err := netip.ParsePrefix(aws.ToString(association.Ipv6CidrBlock))
		if err != nil {
			return aws.ToString(association.Ipv6CidrBlock)
		}

		if slices.Contains(o.scope.LiteralIPv6Subnets, topology.Ref{Kind: topology.KindSubnet, Name: name}) {
			return cidr.Masked().String()
		}
		for _, vpc := range o.vpcs.found {
			if block, ok := amazonIPv6Block(vpc); ok && aws.ToString(vpc.VpcId) == aws.ToString(subnet.VpcId) {
				return formatRelativeCIDR(block, cidr)
			}
		}
		return cidr.Masked().String()
	}
	return ""
}

// formatRelativeCIDR formats a /64 inside block as "/64#K", where K is its hexadecimal index in the block. It formats any other
// CIDR normally.
func formatRelativeCIDR(block, cidr netip.Prefix) string {
	if cidr.Bits() != 64 || !block.IsValid() || !block.Contains(cidr.Addr()) {
		return cidr.Masked().String()
	}
	return fmt.Sprintf("/64#%x", upper64Bits(cidr)-upper64Bits(block))
}

// upper64Bits returns the first 64 bits of an IPv6 prefix.
func upper64Bits(prefix netip.Prefix) uint64 {
	address := prefix.Masked().Addr().As16()
	return binary.BigEndian.Uint64(address[:8])
}
