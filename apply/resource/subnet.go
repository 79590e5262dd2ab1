package resource

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// subnets returns the handler for subnets.
func (e env) subnets() kindHandler {
	s := subnets{e}
	return newKindHandler(handler[topology.Subnet]{
		create:     s.create,
		adopt:      s.adopt,
		updateTags: e.tagEC2,
		defaults:   topology.Subnet{HostnameType: string(ec2types.HostnameTypeIpName)},
		// The IPv6 CIDR is added before the attributes that require one.
		updaters: []fieldUpdater[topology.Subnet]{
			{
				fields: []string{"ipv6CIDR"},
				update: s.addIPv6,
			},
			{
				fields:      []string{"assignIPv6", "dns64", "hostnameType", "resourceNameA", "resourceNameAAAA"},
				update:      s.setAttributes,
				afterCreate: true,
			},
		},
		remove:   sdkCall(e.clients.EC2.DeleteSubnet, func(t task[topology.Subnet], in *ec2.DeleteSubnetInput) { in.SubnetId = &t.id }),
		notReady: NotVisibleYet("the new subnet or its VPC"),
		inUse:    usedBy("another resource"),
	})
}

type subnets struct{ env }

func (s subnets) create(ctx context.Context, t task[topology.Subnet]) (string, error) {
	ipv6, err := s.resolveIPv6CIDR(ctx, t)
	if err != nil {
		return "", err
	}

	in := &ec2.CreateSubnetInput{
		VpcId:             t.idOf(t.want.VPC),
		AvailabilityZone:  &t.want.Zone,
		Ipv6CidrBlock:     ipv6,
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeSubnet, t.want.Tags),
	}
	if t.want.CIDR.IsValid() {
		in.CidrBlock = aws.String(t.want.CIDR.String())
	} else {
		in.Ipv6Native = aws.Bool(true)
	}

	out, err := s.clients.EC2.CreateSubnet(ctx, in)
	if err != nil {
		return "", err
	}
	return aws.ToString(out.Subnet.SubnetId), nil
}

// adopt is called when AWS reports a conflict with an existing subnet. It returns that subnet's ID if it is the desired one. Two
// subnets cannot share a CIDR, so a retry after a lost response fails with a conflict.
func (s subnets) adopt(ctx context.Context, t task[topology.Subnet], conflict error) (string, error) {
	filters := append(s.ownedByNameFilters(t.want),
		awsapi.Filter("vpc-id", aws.ToString(t.idOf(t.want.VPC))),
		awsapi.Filter("availability-zone", t.want.Zone))
	out, err := s.clients.EC2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{Filters: filters})
	if err != nil {
		return "", fmt.Errorf("find the conflicting subnet: %w", err)
	}

	for _, found := range out.Subnets {
		if aws.ToString(found.CidrBlock) == t.want.CIDR.String() || !t.want.CIDR.IsValid() {
			return aws.ToString(found.SubnetId), nil
		}
	}
	return "", fmt.Errorf("the range %s is taken by another subnet: %w", t.want.CIDR, conflict)
}

// setAttributes makes one call for each changed attribute, because AWS accepts only one attribute per call.
func (s subnets) setAttributes(ctx context.Context, t task[topology.Subnet]) error {
	flag := func(on bool) *ec2types.AttributeBooleanValue { return &ec2types.AttributeBooleanValue{Value: &on} }
	want := t.want
	have := t.have

	var calls []ec2.ModifySubnetAttributeInput
	if want.AssignIPv6 != have.AssignIPv6 {
		calls = append(calls, ec2.ModifySubnetAttributeInput{AssignIpv6AddressOnCreation: flag(want.AssignIPv6)})
	}
	if want.DNS64 != have.DNS64 {
		calls = append(calls, ec2.ModifySubnetAttributeInput{EnableDns64: flag(want.DNS64)})
	}
	if want.HostnameType != have.HostnameType {
		calls = append(calls, ec2.ModifySubnetAttributeInput{PrivateDnsHostnameTypeOnLaunch: ec2types.HostnameType(want.HostnameType)})
	}
	if want.ResourceNameA != have.ResourceNameA {
		calls = append(calls, ec2.ModifySubnetAttributeInput{EnableResourceNameDnsARecordOnLaunch: flag(want.ResourceNameA)})
	}
	if want.ResourceNameAAAA != have.ResourceNameAAAA {
		calls = append(calls, ec2.ModifySubnetAttributeInput{EnableResourceNameDnsAAAARecordOnLaunch: flag(want.ResourceNameAAAA)})
	}

	for _, in := range calls {
		in.SubnetId = &t.id
		if _, err := s.clients.EC2.ModifySubnetAttribute(ctx, &in); err != nil {
			return err
		}
	}
	return nil
}

func (s subnets) addIPv6(ctx context.Context, t task[topology.Subnet]) error {
	ipv6, err := s.resolveIPv6CIDR(ctx, t)
	if err != nil {
		return err
	}

	_, err = s.clients.EC2.AssociateSubnetCidrBlock(ctx, &ec2.AssociateSubnetCidrBlockInput{SubnetId: &t.id, Ipv6CidrBlock: ipv6})
	if awscall.IsAlreadyExists(err) {
		return condition.Wait(BusyWith("the subnet's IPv6 range"))
	}
	return err
}

// resolveIPv6CIDR returns the subnet's IPv6 CIDR, or nil if it has none. The kops notation "/64#N" means the Nth /64 of the
// VPC's Amazon-provided block, which has to be read from AWS.
func (s subnets) resolveIPv6CIDR(ctx context.Context, t task[topology.Subnet]) (*string, error) {
	index, isRelative := strings.CutPrefix(t.want.IPv6CIDR, "/64#")
	if !isRelative {
		return awsapi.StringOrNil(t.want.IPv6CIDR), nil
	}

	out, err := s.clients.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: t.idsOf([]topology.Ref{t.want.VPC})})
	if err != nil {
		return nil, fmt.Errorf("read the VPC's IPv6 block: %w", err)
	}

	for _, vpc := range out.Vpcs {
		block, found := findIPv6Block(vpc)
		if found && block.Ipv6CidrBlockState.State == ec2types.VpcCidrBlockStateCodeAssociated {
			return nthSubnet64(aws.ToString(block.Ipv6CidrBlock), index)
		}
	}
	return nil, condition.Wait(NotVisibleYet("the VPC's IPv6 block"))
}

// nthSubnet64 returns the /64 with the given hexadecimal index within an IPv6 block.
func nthSubnet64(block, hexIndex string) (*string, error) {
	prefix, err := netip.ParsePrefix(block)
	if err != nil {
		return nil, fmt.Errorf("parse the VPC's IPv6 block: %w", err)
	}
	index, err := strconv.ParseUint(hexIndex, 16, 64)
	if err != nil {
		return nil, fmt.Errorf("parse the number of the /64: %w", err)
	}

	indexBits := 64 - prefix.Bits()
	if indexBits < 0 || index>>indexBits != 0 {
		return nil, fmt.Errorf("%s has no /64 with the number %s", block, hexIndex)
	}

	address := prefix.Masked().Addr().As16()
	network := binary.BigEndian.Uint64(address[:8])
	binary.BigEndian.PutUint64(address[:8], network|index)

	subnet := netip.PrefixFrom(netip.AddrFrom16(address), 64)
	return aws.String(subnet.String()), nil
}
