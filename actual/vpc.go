package actual

import (
	"context"
	"net/netip"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type vpcAnswers struct {
	found                    []ec2types.Vpc
	dnsSupport, dnsHostnames map[string]bool // by id
}

func observeVPCs(ctx context.Context, o *observation) (err error) {
	o.vpcs.found, err = union(o.lookups(topology.KindVPC, "vpc-id"), func(filters []ec2types.Filter) ([]ec2types.Vpc, error) {
		pages := ec2.NewDescribeVpcsPaginator(o.clients.EC2, &ec2.DescribeVpcsInput{Filters: filters, MaxResults: page1000})
		return awsapi.All(ctx, pages, func(p *ec2.DescribeVpcsOutput) []ec2types.Vpc { return p.Vpcs })
	}, func(found ec2types.Vpc) *string { return found.VpcId })
	return err
}

// observeVPCAttributes asks for the attributes, which AWS tells one by one only.
func observeVPCAttributes(ctx context.Context, o *observation) error {
	var questions []ec2.DescribeVpcAttributeInput
	for _, v := range o.vpcs.found {
		for _, attribute := range []ec2types.VpcAttributeName{ec2types.VpcAttributeNameEnableDnsSupport, ec2types.VpcAttributeNameEnableDnsHostnames} {
			questions = append(questions, ec2.DescribeVpcAttributeInput{VpcId: v.VpcId, Attribute: attribute})
		}
	}
	answers, err := awsapi.Each(ctx, questions, func(ctx context.Context, q ec2.DescribeVpcAttributeInput) (*ec2.DescribeVpcAttributeOutput, error) {
		return o.clients.EC2.DescribeVpcAttribute(ctx, &q)
	})
	if err != nil {
		return err
	}
	o.vpcs.dnsSupport = map[string]bool{}
	o.vpcs.dnsHostnames = map[string]bool{}
	for i, a := range answers {
		id := aws.ToString(questions[i].VpcId)
		if a.EnableDnsSupport != nil {
			o.vpcs.dnsSupport[id] = aws.ToBool(a.EnableDnsSupport.Value)
		}
		if a.EnableDnsHostnames != nil {
			o.vpcs.dnsHostnames[id] = aws.ToBool(a.EnableDnsHostnames.Value)
		}
	}
	return nil
}

func convertVPCs(o *observation) {
	for _, v := range o.vpcs.found {
		id := aws.ToString(v.VpcId)
		tags := ec2Tags(v.Tags)
		who, ok := o.identify(candidate{kind: topology.KindVPC, id: id, tags: tags})
		if !ok {
			continue
		}
		_, amazon := amazonBlock(v)
		vpc := topology.VPC{
			Name:         who.name,
			CIDR:         o.prefix(id, v.CidrBlock),
			AmazonIPv6:   amazon,
			DNSSupport:   o.vpcs.dnsSupport[id],
			DNSHostnames: o.vpcs.dnsHostnames[id],
			Tags:         tags,
			Ownership:    who.owner,
		}
		if options := aws.ToString(v.DhcpOptionsId); who.owner == topology.Owned && options != "default" {
			vpc.DHCPOptions = o.ref(&options)
		}
		o.add(id, vpc)
	}
}

// amazonPool is what AWS calls the pool of its own IPv6 addresses.
const amazonPool = "Amazon"

// amazonBlock is the VPC's Amazon-provided IPv6 block, if it has one. While AWS is still
// associating it, the block may have no prefix yet.
func amazonBlock(v ec2types.Vpc) (block netip.Prefix, ok bool) {
	for _, a := range v.Ipv6CidrBlockAssociationSet {
		if aws.ToString(a.Ipv6Pool) != amazonPool || a.Ipv6CidrBlockState == nil {
			continue
		}
		switch a.Ipv6CidrBlockState.State {
		case ec2types.VpcCidrBlockStateCodeAssociated, ec2types.VpcCidrBlockStateCodeAssociating:
			block, _ = netip.ParsePrefix(aws.ToString(a.Ipv6CidrBlock))
			return block.Masked(), true
		}
	}
	return netip.Prefix{}, false
}

// prefix reads a CIDR; nil and empty are the zero prefix.
func (o *observation) prefix(of string, text *string) netip.Prefix {
	if aws.ToString(text) == "" {
		return netip.Prefix{}
	}
	p, err := netip.ParsePrefix(*text)
	o.unreadable(of, err)
	return p.Masked()
}

// union asks once with each set of filters.
func union[T any](lookups [][]ec2types.Filter, ask func([]ec2types.Filter) ([]T, error), id func(T) *string) ([]T, error) {
	var all []T
	for _, filters := range lookups {
		found, err := ask(filters)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return distinct(all, id), nil
}

// distinct drops what two lookups both found.
func distinct[T any](found []T, id func(T) *string) []T {
	seen := map[string]bool{}
	var kept []T
	for _, f := range found {
		if key := aws.ToString(id(f)); !seen[key] {
			seen[key] = true
			kept = append(kept, f)
		}
	}
	return kept
}
