package resource

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var vpcNotPropagated = NotVisibleYet("the new VPC")

// vpcs returns the handler for VPCs.
func (e env) vpcs() kindHandler {
	v := vpcs{e.clients.EC2}
	return newKindHandler(handler[topology.VPC]{
		find: func(ctx context.Context, t task[topology.VPC]) ([]string, error) {
			out, err := v.api.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{Filters: e.ownedByNameFilters(t.want)})
			if err != nil {
				return nil, err
			}
			return awsapi.MapToStrings(out.Vpcs, func(found ec2types.Vpc) *string { return found.VpcId }), nil
		},
		create: func(ctx context.Context, t task[topology.VPC]) (string, error) {
			return callForID(ctx, v.api.CreateVpc, &ec2.CreateVpcInput{
				CidrBlock:                   aws.String(t.want.CIDR.String()),
				AmazonProvidedIpv6CidrBlock: &t.want.AmazonIPv6,
				TagSpecifications:           awsapi.TagSpecifications(ec2types.ResourceTypeVpc, t.want.Tags),
			}, func(out *ec2.CreateVpcOutput) *string { return out.Vpc.VpcId })
		},
		defaults:   topology.VPC{DNSSupport: true},
		updateTags: e.tagEC2,
		fields: []fieldUpdater[topology.VPC]{
			{"amazonIPv6", v.addIPv6, onChange},
			{"dnsSupport dnsHostnames", v.setDNS, onCreateAndChange},
			{"dhcpOptions", v.setDHCPOptions, onCreateAndChange},
		},
		remove:   sdkCall(v.api.DeleteVpc, func(t task[topology.VPC], in *ec2.DeleteVpcInput) { in.VpcId = &t.id }),
		notReady: vpcNotPropagated,
		inUse:    usedBy("something"),
	})
}

type vpcs struct{ api *ec2.Client }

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
		if _, err := v.api.ModifyVpcAttribute(ctx, &in); err != nil {
			return err
		}
	}
	return nil
}

// addIPv6 requests an Amazon-provided IPv6 block, unless the VPC has one or one is being associated. AWS would add a second one.
func (v vpcs) addIPv6(ctx context.Context, t task[topology.VPC]) error {
	if !t.want.AmazonIPv6 {
		return errors.New("the IPv6 block of a VPC is never removed, because that would disconnect everything that uses it")
	}

	out, err := v.api.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: []string{t.id}})
	if err != nil {
		return err
	}
	for _, vpc := range out.Vpcs {
		if _, ok := findIPv6Block(vpc); ok {
			return nil
		}
	}

	_, err = v.api.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{VpcId: &t.id, AmazonProvidedIpv6CidrBlock: aws.Bool(true)})
	return err
}

// findIPv6Block returns the VPC's IPv6 block that is associated or being associated, and whether there is one.
func findIPv6Block(vpc ec2types.Vpc) (ec2types.VpcIpv6CidrBlockAssociation, bool) {
	for _, a := range vpc.Ipv6CidrBlockAssociationSet {
		if a.Ipv6CidrBlockState == nil {
			continue
		}

		switch a.Ipv6CidrBlockState.State {
		case ec2types.VpcCidrBlockStateCodeAssociated, ec2types.VpcCidrBlockStateCodeAssociating:
			return a, true
		case ec2types.VpcCidrBlockStateCodeDisassociating,
			ec2types.VpcCidrBlockStateCodeDisassociated, ec2types.VpcCidrBlockStateCodeFailing, ec2types.VpcCidrBlockStateCodeFailed:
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
	_, err := v.api.AssociateDhcpOptions(ctx, &ec2.AssociateDhcpOptionsInput{VpcId: &t.id, DhcpOptionsId: options})
	return err
}
