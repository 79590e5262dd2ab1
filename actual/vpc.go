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

type vpcResponses struct {
	found                    []ec2types.Vpc
	dnsSupport, dnsHostnames map[string]bool // by id
}

func observeVPCs(ctx context.Context, o *discovery) (err error) {
	o.vpcs.found, err = describeAll(o.filterSets(topology.KindVPC, "vpc-id"), func(filters []ec2types.Filter) ([]ec2types.Vpc, error) {
		pages := ec2.NewDescribeVpcsPaginator(o.clients.EC2, &ec2.DescribeVpcsInput{Filters: filters, MaxResults: page1000})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeVpcsOutput) []ec2types.Vpc { return p.Vpcs })
	}, func(found ec2types.Vpc) *string { return found.VpcId })
	return err
}

// observeVPCAttributes reads the DNS attributes of each VPC. AWS returns only one attribute per call.
func observeVPCAttributes(ctx context.Context, o *discovery) error {
	var inputs []ec2.DescribeVpcAttributeInput
	for _, v := range o.vpcs.found {
		for _, attribute := range []ec2types.VpcAttributeName{
			ec2types.VpcAttributeNameEnableDnsSupport,
			ec2types.VpcAttributeNameEnableDnsHostnames,
		} {
			inputs = append(inputs, ec2.DescribeVpcAttributeInput{VpcId: v.VpcId, Attribute: attribute})
		}
	}

	responses, err := awsapi.MapConcurrently(ctx, inputs,
		func(ctx context.Context, in ec2.DescribeVpcAttributeInput) (*ec2.DescribeVpcAttributeOutput, error) {
			return o.clients.EC2.DescribeVpcAttribute(ctx, &in)
		})
	if err != nil {
		return err
	}

	o.vpcs.dnsSupport = map[string]bool{}
	o.vpcs.dnsHostnames = map[string]bool{}
	for i, response := range responses {
		id := aws.ToString(inputs[i].VpcId)
		if response.EnableDnsSupport != nil {
			o.vpcs.dnsSupport[id] = aws.ToBool(response.EnableDnsSupport.Value)
		}
		if response.EnableDnsHostnames != nil {
			o.vpcs.dnsHostnames[id] = aws.ToBool(response.EnableDnsHostnames.Value)
		}
	}
	return nil
}

// convertVPCs adds the VPCs that the cluster owns or the manifest names by ID to the observed resources.
func convertVPCs(o *discovery) {
	for _, v := range o.vpcs.found {
		id := aws.ToString(v.VpcId)
		tags := ec2Tags(v.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindVPC, id: id, tags: tags})
		if !ok {
			continue
		}

		_, hasAmazonIPv6 := amazonIPv6Block(v)
		vpc := topology.VPC{
			Name:         ident.name,
			CIDR:         o.parseCIDR(id, v.CidrBlock),
			AmazonIPv6:   hasAmazonIPv6,
			DNSSupport:   o.vpcs.dnsSupport[id],
			DNSHostnames: o.vpcs.dnsHostnames[id],
			Tags:         tags,
			Ownership:    ident.owner,
		}
		if options := aws.ToString(v.DhcpOptionsId); ident.owner == topology.Owned && options != "default" {
			vpc.DHCPOptions = o.refByID(&options)
		}
		o.addResource(id, vpc)
	}
}

// amazonPool is the name of the pool of Amazon-provided IPv6 addresses.
const amazonPool = "Amazon"

// amazonIPv6Block returns the VPC's Amazon-provided IPv6 block, if it has one. While the block is still being associated, ok
// can be true with a zero prefix.
func amazonIPv6Block(v ec2types.Vpc) (block netip.Prefix, ok bool) {
	for _, a := range v.Ipv6CidrBlockAssociationSet {
		if aws.ToString(a.Ipv6Pool) != amazonPool || a.Ipv6CidrBlockState == nil {
			continue
		}

		switch a.Ipv6CidrBlockState.State {
		case ec2types.VpcCidrBlockStateCodeAssociated, ec2types.VpcCidrBlockStateCodeAssociating:
			block, _ = netip.ParsePrefix(aws.ToString(a.Ipv6CidrBlock))
			return block.Masked(), true
		case ec2types.VpcCidrBlockStateCodeDisassociating,
			ec2types.VpcCidrBlockStateCodeDisassociated, ec2types.VpcCidrBlockStateCodeFailing, ec2types.VpcCidrBlockStateCodeFailed:
		}
	}
	return netip.Prefix{}, false
}

// parseCIDR parses and masks a CIDR. Nil or empty text yields the zero prefix. Invalid text fails the observation with an error
// that names resource.
func (o *discovery) parseCIDR(resource string, text *string) netip.Prefix {
	if aws.ToString(text) == "" {
		return netip.Prefix{}
	}
	p, err := netip.ParsePrefix(*text)
	o.recordParseError(resource, err)
	return p.Masked()
}

// describeAll calls describe once for each set of filters, and returns the combined results without duplicates.
func describeAll[T any](filterSets [][]ec2types.Filter, describe func([]ec2types.Filter) ([]T, error), id func(T) *string) ([]T, error) {
	var all []T
	for _, filters := range filterSets {
		found, err := describe(filters)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return uniqueByID(all, id), nil
}

// uniqueByID returns the first element with each ID, in the original order.
func uniqueByID[T any](found []T, id func(T) *string) []T {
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
