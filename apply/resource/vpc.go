package resource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

var vpcNotPropagated = NotVisibleYet("the new VPC")

// vpcs returns the handler for VPCs.
func (e env) vpcs() kindHandler {
	v := vpcs{e}
	return newKindHandler(handler[topology.VPC]{
		find:       v.find,
		create:     v.create,
		defaults:   topology.VPC{DNSSupport: true},
		updateTags: e.tagEC2,
		updaters: []fieldUpdater[topology.VPC]{
			{
				fields: []string{"amazonIPv6"},
				update: v.addIPv6,
			},
			{
				fields:      []string{"dnsSupport", "dnsHostnames"},
				update:      v.setDNS,
				afterCreate: true,
			},
			{
				fields:      []string{"dhcpOptions"},
				update:      v.setDHCPOptions,
				afterCreate: true,
			},
		},
		remove:   sdkCall(v.clients.EC2.DeleteVpc, func(t task[topology.VPC], in *ec2.DeleteVpcInput) { in.VpcId = &t.id }),
		notReady: vpcNotPropagated,
		inUse:    usedBy("another resource"),
	})
}

type vpcs struct{ env }

func (v vpcs) find(ctx context.Context, t task[topology.VPC]) ([]string, error) {
	out, err := v.clients.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{Filters: v.ownedByNameFilters(t.want)})
	if err != nil {
		return nil, err
	}
	return awsapi.MapToStrings(out.Vpcs, func(found ec2types.Vpc) *string { return found.VpcId }), nil
}

func (v vpcs) create(ctx context.Context, t task[topology.VPC]) (string, error) {
	out, err := v.clients.EC2.CreateVpc(ctx, &ec2.CreateVpcInput{
		CidrBlock:                   aws.String(t.want.CIDR.String()),
		AmazonProvidedIpv6CidrBlock: &t.want.AmazonIPv6,
		TagSpecifications:           awsapi.TagSpecifications(ec2types.ResourceTypeVpc, t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.Vpc.VpcId), nil
}

// setDNS sets DNS support and DNS hostnames, in separate calls as AWS requires. Hostnames depend on DNS support, so support is
// enabled first and disabled last.
func (v vpcs) setDNS(ctx context.Context, t task[topology.VPC]) error {
	var calls []ec2.ModifyVpcAttributeInput
	if t.want.DNSSupport != t.have.DNSSupport {
		calls = append(calls, ec2.ModifyVpcAttributeInput{
			VpcId:            &t.id,
			EnableDnsSupport: &ec2types.AttributeBooleanValue{Value: &t.want.DNSSupport},
		})
	}
	if t.want.DNSHostnames != t.have.DNSHostnames {
		calls = append(calls, ec2.ModifyVpcAttributeInput{
			VpcId:              &t.id,
			EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: &t.want.DNSHostnames},
		})
	}

	if !t.want.DNSHostnames {
		slices.Reverse(calls)
	}
	for _, in := range calls {
		if _, err := v.clients.EC2.ModifyVpcAttribute(ctx, &in); err != nil {
			return fmt.Errorf("change the DNS settings: %w", err)
		}
	}
	return nil
}

// addIPv6 requests an Amazon-provided IPv6 block, unless the VPC has one or one is being associated. AWS would add a second one.
func (v vpcs) addIPv6(ctx context.Context, t task[topology.VPC]) error {
	if !t.want.AmazonIPv6 {
		return errors.New("the IPv6 block of a VPC is never removed, because that would disconnect everything that uses it")
	}

	out, err := v.clients.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: []string{t.id}})
	if err != nil {
		return fmt.Errorf("check whether the VPC has an IPv6 block: %w", err)
	}
	for _, vpc := range out.Vpcs {
		if _, ok := findIPv6Block(vpc); ok {
			return nil
		}
	}

	_, err = v.clients.EC2.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{
		VpcId:                       &t.id,
		AmazonProvidedIpv6CidrBlock: aws.Bool(true),
	})
	return err
}

// findIPv6Block returns the VPC's IPv6 block that is associated or being associated, and whether there is one.
func findIPv6Block(vpc ec2types.Vpc) (ec2types.VpcIpv6CidrBlockAssociation, bool) {
	for _, block := range vpc.Ipv6CidrBlockAssociationSet {
		if block.Ipv6CidrBlockState == nil {
			continue
		}

		state := block.Ipv6CidrBlockState.State
		if state == ec2types.VpcCidrBlockStateCodeAssociated || state == ec2types.VpcCidrBlockStateCodeAssociating {
			return block, true
		}
	}
	return ec2types.VpcIpv6CidrBlockAssociation{}, false
}

// setDHCPOptions associates the desired DHCP option set, or AWS's default set if none is desired. A new VPC has the default set.
func (v vpcs) setDHCPOptions(ctx context.Context, t task[topology.VPC]) error {
	if t.want.DHCPOptions == t.have.DHCPOptions {
		return nil
	}

	options := cmp.Or(t.idOf(t.want.DHCPOptions), aws.String("default"))
	_, err := v.clients.EC2.AssociateDhcpOptions(ctx, &ec2.AssociateDhcpOptionsInput{VpcId: &t.id, DhcpOptionsId: options})
	return err
}
