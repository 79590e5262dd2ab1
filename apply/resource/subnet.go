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

func (e env) subnets() row {
	s := subnets{e}
	return handled(handler[topology.Subnet]{
		make: s.make, takeUp: s.takeUp, tag: e.tag,
		fresh: topology.Subnet{HostnameType: string(ec2types.HostnameTypeIpName)},
		// The IPv6 range comes before the attributes that need one.
		fields: []field[topology.Subnet]{{"ipv6CIDR", s.addIPv6, later}, {"assignIPv6 dns64 hostnameType resourceNameA resourceNameAAAA", s.setAttributes, always}},
		remove: calling(e.clients.EC2.DeleteSubnet, func(t task[topology.Subnet], in *ec2.DeleteSubnetInput) { in.SubnetId = &t.id }),
		late:   NotKnown("the new subnet or its VPC"), inUse: usedBy("something"),
	})
}

type subnets struct{ env }

func (s subnets) make(ctx context.Context, t task[topology.Subnet]) (string, error) {
	ipv6, err := s.ipv6(ctx, t)
	if err != nil {
		return "", err
	}
	in := &ec2.CreateSubnetInput{
		VpcId: t.idOf(t.want.VPC), AvailabilityZone: &t.want.Zone, Ipv6CidrBlock: ipv6,
		TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeSubnet, t.want.Tags),
	}
	if t.want.CIDR.IsValid() {
		in.CidrBlock = aws.String(t.want.CIDR.String())
	} else {
		in.Ipv6Native = aws.Bool(true)
	}
	return idFrom(ctx, s.clients.EC2.CreateSubnet, in, func(out *ec2.CreateSubnetOutput) *string { return out.Subnet.SubnetId })
}

// takeUp accepts the subnet that is in the way, if it is the wanted one: two subnets of one range cannot be, so a second
// call of a lost first one meets a conflict.
func (s subnets) takeUp(ctx context.Context, t task[topology.Subnet], conflict error) (string, error) {
	filters := append(s.ours(t.want), awsapi.Filter("vpc-id", aws.ToString(t.idOf(t.want.VPC))), awsapi.Filter("availability-zone", t.want.Zone))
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

// setAttributes makes a call for each attribute that differs; AWS refuses two in one.
func (s subnets) setAttributes(ctx context.Context, t task[topology.Subnet]) error {
	flag := func(on bool) *ec2types.AttributeBooleanValue { return &ec2types.AttributeBooleanValue{Value: &on} }
	want := t.want
	have := t.have
	for _, a := range []struct {
		differs bool
		in      ec2.ModifySubnetAttributeInput
	}{
		{want.AssignIPv6 != have.AssignIPv6, ec2.ModifySubnetAttributeInput{AssignIpv6AddressOnCreation: flag(want.AssignIPv6)}},
		{want.DNS64 != have.DNS64, ec2.ModifySubnetAttributeInput{EnableDns64: flag(want.DNS64)}},
		{want.HostnameType != have.HostnameType, ec2.ModifySubnetAttributeInput{PrivateDnsHostnameTypeOnLaunch: ec2types.HostnameType(want.HostnameType)}},
		{want.ResourceNameA != have.ResourceNameA, ec2.ModifySubnetAttributeInput{EnableResourceNameDnsARecordOnLaunch: flag(want.ResourceNameA)}},
		{want.ResourceNameAAAA != have.ResourceNameAAAA, ec2.ModifySubnetAttributeInput{EnableResourceNameDnsAAAARecordOnLaunch: flag(want.ResourceNameAAAA)}},
	} {
		if !a.differs {
			continue
		}
		a.in.SubnetId = &t.id
		if _, err := s.clients.EC2.ModifySubnetAttribute(ctx, &a.in); err != nil {
			return err
		}
	}
	return nil
}

func (s subnets) addIPv6(ctx context.Context, t task[topology.Subnet]) error {
	ipv6, err := s.ipv6(ctx, t)
	if err != nil {
		return err
	}
	_, err = s.clients.EC2.AssociateSubnetCidrBlock(ctx, &ec2.AssociateSubnetCidrBlockInput{SubnetId: &t.id, Ipv6CidrBlock: ipv6})
	if err != nil && awsapi.AlreadyExists(err) {
		return condition.Wait(BusyWith("the subnet's IPv6 range"))
	}
	return err
}

// ipv6 is the subnet's IPv6 range; nil for none. "/64#K" is counted in the block that
// Amazon gave the VPC, which only AWS knows.
func (s subnets) ipv6(ctx context.Context, t task[topology.Subnet]) (*string, error) {
	number, counted := strings.CutPrefix(t.want.IPv6CIDR, "/64#")
	if !counted {
		return awsapi.Present(t.want.IPv6CIDR), nil
	}
	out, err := s.clients.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: t.idsOf([]topology.Ref{t.want.VPC})})
	if err != nil {
		return nil, err
	}
	for _, v := range out.Vpcs {
		if a, ok := amazonBlock(v); ok && a.Ipv6CidrBlockState.State == ec2types.VpcCidrBlockStateCodeAssociated {
			return nth64(aws.ToString(a.Ipv6CidrBlock), number)
		}
	}
	return nil, condition.Wait(NotShown("the VPC's IPv6 block"))
}

// nth64 is the /64 of a block with the given number, which is hexadecimal.
func nth64(block, number string) (*string, error) {
	prefix, err := netip.ParsePrefix(block)
	if err != nil {
		return nil, fmt.Errorf("the VPC's IPv6 block: %w", err)
	}
	k, err := strconv.ParseUint(number, 16, 64)
	if err != nil || prefix.Bits() > 64 || k>>(64-prefix.Bits()) != 0 {
		return nil, fmt.Errorf("%s has no /64 with the number %s", block, number)
	}
	address := prefix.Masked().Addr().As16()
	binary.BigEndian.PutUint64(address[:8], binary.BigEndian.Uint64(address[:8])|k)
	return aws.String(netip.PrefixFrom(netip.AddrFrom16(address), 64).String()), nil
}
