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

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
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
		fields: []fieldUpdater[topology.Subnet]{
			{"ipv6CIDR", s.addIPv6, onChange},
			{"assignIPv6 dns64 hostnameType resourceNameA resourceNameAAAA", s.setAttributes, onCreateAndChange},
		},
		remove:   sdkCall(e.clients.EC2.DeleteSubnet, func(t task[topology.Subnet], in *ec2.DeleteSubnetInput) { in.SubnetId = &t.id }),
		notReady: NotVisibleYet("the new subnet or its VPC"),
		inUse:    usedBy("something"),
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

	return callForID(ctx, s.clients.EC2.CreateSubnet, in, func(out *ec2.CreateSubnetOutput) *string { return out.Subnet.SubnetId })
}

// adopt is called when AWS reports a conflict with an existing subnet. It returns that subnet's ID if it is the desired one. Two
// subnets cannot share a CIDR, so a retry after a lost response fails with a conflict.
func (s subnets) adopt(ctx context.Context, t task[topology.Subnet], conflict error) (string, error) {
	filters := append(s.ownedByNameFilters(t.want),
		awsapi.Filter("vpc-id", aws.ToString(t.idOf(t.want.VPC))),
		awsapi.Filter("availability-zone", t.want.Zone))
	out, err := s.clients.EC2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{Filters: filters})
	if err != nil {
		return "", err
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

	for _, attribute := range []struct {
		differs bool
		in      ec2.ModifySubnetAttributeInput
	}{
		{
			want.AssignIPv6 != have.AssignIPv6,
			ec2.ModifySubnetAttributeInput{AssignIpv6AddressOnCreation: flag(want.AssignIPv6)},
		},
		{
			want.DNS64 != have.DNS64,
			ec2.ModifySubnetAttributeInput{EnableDns64: flag(want.DNS64)},
		},
		{
			want.HostnameType != have.HostnameType,
			ec2.ModifySubnetAttributeInput{PrivateDnsHostnameTypeOnLaunch: ec2types.HostnameType(want.HostnameType)},
		},
		{
			want.ResourceNameA != have.ResourceNameA,
			ec2.ModifySubnetAttributeInput{EnableResourceNameDnsARecordOnLaunch: flag(want.ResourceNameA)},
		},
		{
			want.ResourceNameAAAA != have.ResourceNameAAAA,
			ec2.ModifySubnetAttributeInput{EnableResourceNameDnsAAAARecordOnLaunch: flag(want.ResourceNameAAAA)},
		},
	} {
		if !attribute.differs {
			continue
		}

		attribute.in.SubnetId = &t.id
		if _, err := s.clients.EC2.ModifySubnetAttribute(ctx, &attribute.in); err != nil {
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
	if err != nil && awsapi.IsAlreadyExists(err) {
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
		return nil, err
	}

	for _, v := range out.Vpcs {
		if a, ok := findIPv6Block(v); ok && a.Ipv6CidrBlockState.State == ec2types.VpcCidrBlockStateCodeAssociated {
			return nthSubnet64(aws.ToString(a.Ipv6CidrBlock), index)
		}
	}
	return nil, condition.Wait(NotVisibleYet("the VPC's IPv6 block"))
}

// nthSubnet64 returns the /64 with the given hexadecimal index within an IPv6 block.
func nthSubnet64(block, hexIndex string) (*string, error) {
	prefix, err := netip.ParsePrefix(block)
	if err != nil {
		return nil, fmt.Errorf("the VPC's IPv6 block: %w", err)
	}
	index, err := strconv.ParseUint(hexIndex, 16, 64)
	if err != nil || prefix.Bits() > 64 || index>>(64-prefix.Bits()) != 0 {
		return nil, fmt.Errorf("%s has no /64 with the number %s", block, hexIndex)
	}

	address := prefix.Masked().Addr().As16()
	binary.BigEndian.PutUint64(address[:8], binary.BigEndian.Uint64(address[:8])|index)
	return aws.String(netip.PrefixFrom(netip.AddrFrom16(address), 64).String()), nil
}
