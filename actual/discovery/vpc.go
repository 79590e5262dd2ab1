package discovery

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type vpcResponses struct {
	found []ec2types.Vpc
	// enabled has the value of each DNS attribute of each VPC.
	enabled map[vpcAttribute]bool
}

// A vpcAttribute names one attribute of the VPC with the given ID.
type vpcAttribute struct {
	vpc  string
	name ec2types.VpcAttributeName
}

func dnsSupportOf(vpc string) vpcAttribute {
	return vpcAttribute{vpc: vpc, name: ec2types.VpcAttributeNameEnableDnsSupport}
}

func dnsHostnamesOf(vpc string) vpcAttribute {
	return vpcAttribute{vpc: vpc, name: ec2types.VpcAttributeNameEnableDnsHostnames}
}

func observeVPCs(ctx context.Context, o *discovery) error {
	describe := func(filters []ec2types.Filter) ([]ec2types.Vpc, error) {
		pages := ec2.NewDescribeVpcsPaginator(o.clients.EC2, &ec2.DescribeVpcsInput{Filters: filters, MaxResults: page1000})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeVpcsOutput) []ec2types.Vpc { return p.Vpcs })
	}
	idOf := func(vpc ec2types.Vpc) *string { return vpc.VpcId }

	vpcs, err := describeAll(o.filterSets(topology.KindVPC, "vpc-id"), describe, idOf)
	if err != nil {
		return fmt.Errorf("list the cluster's VPCs: %w", err)
	}

	o.vpcs.found = vpcs
	return nil
}

// observeVPCAttributes reads the DNS attributes of each VPC. AWS returns only one attribute per call.
func observeVPCAttributes(ctx context.Context, o *discovery) (err error) {
	var wanted []vpcAttribute
	for _, vpc := range o.vpcs.found {
		id := aws.ToString(vpc.VpcId)
		wanted = append(wanted, dnsSupportOf(id), dnsHostnamesOf(id))
	}

	o.vpcs.enabled, err = fetchByKey(ctx, wanted, o.readVPCAttribute)
	return err
}

func (o *discovery) readVPCAttribute(ctx context.Context, attribute vpcAttribute) (bool, error) {
	out, err := o.clients.EC2.DescribeVpcAttribute(ctx, &ec2.DescribeVpcAttributeInput{VpcId: &attribute.vpc, Attribute: attribute.name})
	if err != nil {
		return false, fmt.Errorf("read %s of %s: %w", attribute.name, attribute.vpc, err)
	}

	value := out.EnableDnsSupport
	if attribute.name == ec2types.VpcAttributeNameEnableDnsHostnames {
		value = out.EnableDnsHostnames
	}
	return value != nil && aws.ToBool(value.Value), nil
}

// convertVPCs adds the VPCs that the cluster owns or the manifest names by ID to the observed resources.
func convertVPCs(o *discovery) {
	for _, found := range o.vpcs.found {
		id := aws.ToString(found.VpcId)
		tags := ec2Tags(found.Tags)
		ident, ok := o.identifyResource(candidate{kind: topology.KindVPC, id: id, tags: tags})
		if !ok {
			continue
		}

		_, hasAmazonIPv6 := amazonIPv6Block(found)
		vpc := topology.VPC{
			Name:         ident.name,
			CIDR:         o.parseCIDR(id, found.CidrBlock),
			AmazonIPv6:   hasAmazonIPv6,
			DNSSupport:   o.vpcs.enabled[dnsSupportOf(id)],
			DNSHostnames: o.vpcs.enabled[dnsHostnamesOf(id)],
			Tags:         tags,
			Ownership:    ident.owner,
		}

		// The options of a shared VPC matter only if they are the cluster's, which must then not delete them.
		options := aws.ToString(found.DhcpOptionsId)
		if (ident.owner == topology.Owned && options != "default") || o.ownsResource(options) {
			vpc.DHCPOptions = o.refByID(&options)
		}
		o.addResource(id, vpc)
	}
}

// amazonPool is the name of the pool of Amazon-provided IPv6 addresses.
const amazonPool = "Amazon"

// amazonIPv6Block returns the VPC's Amazon-provided IPv6 block, if it has one. While the block is still being associated, ok
// can be true with a zero prefix.
func amazonIPv6Block(vpc ec2types.Vpc) (block netip.Prefix, ok bool) {
	for _, association := range vpc.Ipv6CidrBlockAssociationSet {
		state := valueOrZero(association.Ipv6CidrBlockState).State
		isActive := state == ec2types.VpcCidrBlockStateCodeAssociated || state == ec2types.VpcCidrBlockStateCodeAssociating
		if isActive && aws.ToString(association.Ipv6Pool) == amazonPool {
			block, _ = netip.ParsePrefix(aws.ToString(association.Ipv6CidrBlock))
			return block.Masked(), true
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

	cidr, err := netip.ParsePrefix(*text)
	if err != nil {
		o.addParseError("a CIDR of "+resource, err)
		return netip.Prefix{}
	}
	return cidr.Masked()
}
