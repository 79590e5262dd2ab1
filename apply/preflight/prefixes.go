package preflight

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// EC2 delegates IPv4 addresses to a network interface in aligned blocks of this size.
const (
	prefixBits = 28
	prefixSize = 1 << (32 - prefixBits)
)

// countFreePrefixes returns how many /28 blocks of a subnet are sure to be free. EC2 reports only the free addresses. A subnet can have
// thousands of those and no whole block, and a node there launches, while its pods get no address.
func countFreePrefixes(ctx context.Context, api *ec2.Client, in Input, ref topology.Ref) (int, error) {
	const reservedBlocks = 2 // the first and the last have AWS's own addresses

	free, _ := freeAddresses(in, ref)
	id, exists := in.Have.Bindings.ID(ref)
	if !exists {
		return max(0, (free+reservedAddresses)/prefixSize-reservedBlocks), nil
	}
	subnet, _ := topology.Find[topology.Subnet](in.Have.Topology, ref)
	if !subnet.CIDR.IsValid() {
		return 0, fmt.Errorf("the range of %s was not observed", id)
	}

	pages := ec2.NewDescribeNetworkInterfacesPaginator(api, &ec2.DescribeNetworkInterfacesInput{
		Filters:    []ec2types.Filter{awsapi.Filter("subnet-id", id)},
		MaxResults: aws.Int32(1000),
	})
	interfaces, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeNetworkInterfacesOutput) []ec2types.NetworkInterface {
		return p.NetworkInterfaces
	})
	if err != nil {
		return 0, fmt.Errorf("list the network interfaces of %s: %w", id, err)
	}

	size := 1 << (32 - subnet.CIDR.Bits())
	isTaken := map[netip.Prefix]bool{}
	seen := 0
	for _, used := range listUsedRanges(interfaces) {
		seen += 1 << (32 - used.Bits())
		isTaken[netip.PrefixFrom(used.Addr(), prefixBits).Masked()] = true
	}
	isTaken[netip.PrefixFrom(subnet.CIDR.Addr(), prefixBits)] = true
	isTaken[netip.PrefixFrom(lastAddress(subnet.CIDR), prefixBits).Masked()] = true

	// In a shared VPC, the interfaces of other accounts are not listed. Each of their addresses may be in a block of its own.
	unseen := max(0, size-reservedAddresses-free-seen)
	return max(0, size/prefixSize-len(isTaken)-unseen), nil
}

// listUsedRanges returns the IPv4 addresses and prefixes of the interfaces.
func listUsedRanges(interfaces []ec2types.NetworkInterface) (ranges []netip.Prefix) {
	add := func(text string) {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			ranges = append(ranges, prefix)
		}
	}

	for _, eni := range interfaces {
		for _, address := range eni.PrivateIpAddresses {
			add(aws.ToString(address.PrivateIpAddress) + "/32")
		}
		for _, prefix := range eni.Ipv4Prefixes {
			add(aws.ToString(prefix.Ipv4Prefix))
		}
	}
	return ranges
}

// lastAddress returns the highest address of an IPv4 range.
func lastAddress(cidr netip.Prefix) netip.Addr {
	bytes := cidr.Addr().As4()
	binary.BigEndian.PutUint32(bytes[:], binary.BigEndian.Uint32(bytes[:])|math.MaxUint32>>cidr.Bits())
	return netip.AddrFrom4(bytes)
}
