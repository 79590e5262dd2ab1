package inventory

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Page sizes, each the largest that AWS allows for the calls that use it.
var (
	page100  = aws.Int32(100)
	page200  = aws.Int32(200)
	page300  = aws.Int32(300)
	page400  = aws.Int32(400)
	page1000 = aws.Int32(1000)
)

// clusterTag is the name of the filter that selects a cluster's resources.
const clusterTag = "tag:" + topology.TagCluster

// hasClusterTag limits the large lists to resources with a cluster tag. Reads that filter on any other tag cannot be checked
// against these lists.
var hasClusterTag = []types.Filter{awsapi.Filter("tag-key", topology.TagCluster)}

// withTags appends an attribute named tag:KEY for each tag.
func withTags(tags []types.Tag, attributes ...attribute) []attribute {
	for _, t := range tags {
		attributes = append(attributes, attribute{"tag:" + aws.ToString(t.Key), aws.ToString(t.Value)})
	}
	return attributes
}

func newAttribute(name string, value *string) attribute { return attribute{name, aws.ToString(value)} }

var vpcs = &resourceList{name: "VPCs", attributes: []string{"vpc-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeVpcsPaginator(s.clients.EC2, &ec2.DescribeVpcsInput{MaxResults: page1000}), vpcItems, found)
}}

func vpcItems(out *ec2.DescribeVpcsOutput) []item {
	return itemsOf(out.Vpcs, func(v *types.Vpc) []attribute { return withTags(v.Tags, newAttribute("vpc-id", v.VpcId)) })
}

var dhcpOptions = &resourceList{name: "DHCP options", read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeDhcpOptionsPaginator(s.clients.EC2, &ec2.DescribeDhcpOptionsInput{MaxResults: page1000}), dhcpItems, found)
}}

func dhcpItems(out *ec2.DescribeDhcpOptionsOutput) []item {
	return itemsOf(out.DhcpOptions, func(d *types.DhcpOptions) []attribute { return withTags(d.Tags) })
}

var gateways = &resourceList{name: "internet gateways", attributes: []string{"attachment.vpc-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeInternetGatewaysPaginator(s.clients.EC2, &ec2.DescribeInternetGatewaysInput{MaxResults: page1000}), gatewayItems, found)
}}

func gatewayItems(out *ec2.DescribeInternetGatewaysOutput) []item {
	return itemsOf(out.InternetGateways, func(g *types.InternetGateway) (all []attribute) {
		for _, a := range g.Attachments {
			all = append(all, newAttribute("attachment.vpc-id", a.VpcId))
		}
		return withTags(g.Tags, all...)
	})
}

var subnets = &resourceList{name: "subnets", attributes: []string{"subnet-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeSubnetsPaginator(s.clients.EC2, &ec2.DescribeSubnetsInput{MaxResults: page1000}), subnetItems, found)
}}

func subnetItems(out *ec2.DescribeSubnetsOutput) []item {
	return itemsOf(out.Subnets, func(s *types.Subnet) []attribute { return withTags(s.Tags, newAttribute("subnet-id", s.SubnetId)) })
}

var addresses = &resourceList{name: "elastic IPs", attributes: []string{"public-ip", "allocation-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	out, err := s.clients.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{})
	return readUnpaged(out, err, addressItems, found)
}}

func addressItems(out *ec2.DescribeAddressesOutput) []item {
	return itemsOf(out.Addresses, func(a *types.Address) []attribute {
		return withTags(a.Tags, newAttribute("public-ip", a.PublicIp), newAttribute("allocation-id", a.AllocationId))
	})
}

var natGateways = &resourceList{name: "NAT gateways", attributes: []string{"nat-gateway-id", "state"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeNatGatewaysPaginator(s.clients.EC2, &ec2.DescribeNatGatewaysInput{MaxResults: page1000}), natItems, found)
}}

func natItems(out *ec2.DescribeNatGatewaysOutput) []item {
	return itemsOf(out.NatGateways, func(g *types.NatGateway) []attribute {
		return withTags(g.Tags, newAttribute("nat-gateway-id", g.NatGatewayId), attribute{"state", string(g.State)})
	})
}

var routeTables = &resourceList{name: "route tables", read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeRouteTablesPaginator(s.clients.EC2, &ec2.DescribeRouteTablesInput{Filters: hasClusterTag, MaxResults: page100}), routeTableItems, found)
}}

func routeTableItems(out *ec2.DescribeRouteTablesOutput) []item {
	return itemsOf(out.RouteTables, func(t *types.RouteTable) []attribute { return withTags(t.Tags) })
}

var securityGroups = &resourceList{name: "security groups", attributes: []string{"group-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeSecurityGroupsPaginator(s.clients.EC2, &ec2.DescribeSecurityGroupsInput{MaxResults: page1000}), securityGroupItems, found)
}}

// securityGroupItems omits the rules, because they have their own list and AWS does not group them consistently in this
// response.
func securityGroupItems(out *ec2.DescribeSecurityGroupsOutput) []item {
	return itemsOf(slices.Clone(out.SecurityGroups), func(g *types.SecurityGroup) []attribute {
		g.IpPermissions = nil
		g.IpPermissionsEgress = nil
		return withTags(g.Tags, newAttribute("group-id", g.GroupId))
	})
}

var securityGroupRules = &resourceList{name: "security group rules", attributes: []string{"group-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeSecurityGroupRulesPaginator(s.clients.EC2, &ec2.DescribeSecurityGroupRulesInput{MaxResults: page1000}), ruleItems, found)
}}

func ruleItems(out *ec2.DescribeSecurityGroupRulesOutput) []item {
	return itemsOf(out.SecurityGroupRules, func(r *types.SecurityGroupRule) []attribute {
		return withTags(r.Tags, newAttribute("group-id", r.GroupId))
	})
}

var keyPairs = &resourceList{name: "key pairs", attributes: []string{"key-name"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	out, err := s.clients.EC2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{IncludePublicKey: aws.Bool(true)})
	return readUnpaged(out, err, keyPairItems, found)
}}

func keyPairItems(out *ec2.DescribeKeyPairsOutput) []item {
	return itemsOf(out.KeyPairs, func(k *types.KeyPairInfo) []attribute { return withTags(k.Tags, newAttribute("key-name", k.KeyName)) })
}

var volumes = &resourceList{name: "volumes", attributes: []string{"volume-id"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeVolumesPaginator(s.clients.EC2, &ec2.DescribeVolumesInput{Filters: hasClusterTag, MaxResults: page1000}), volumeItems, found)
}}

func volumeItems(out *ec2.DescribeVolumesOutput) []item {
	return itemsOf(out.Volumes, func(v *types.Volume) []attribute { return withTags(v.Tags, newAttribute("volume-id", v.VolumeId)) })
}

var launchTemplates = &resourceList{name: "launch templates", read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeLaunchTemplatesPaginator(s.clients.EC2, &ec2.DescribeLaunchTemplatesInput{Filters: hasClusterTag, MaxResults: page200}), templateItems, found)
}}

func templateItems(out *ec2.DescribeLaunchTemplatesOutput) []item {
	return itemsOf(out.LaunchTemplates, func(t *types.LaunchTemplate) []attribute { return withTags(t.Tags) })
}

var instances = &resourceList{name: "instances", attributes: []string{"instance-state-name"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	return readPages(ctx, ec2.NewDescribeInstancesPaginator(s.clients.EC2, &ec2.DescribeInstancesInput{Filters: hasClusterTag, MaxResults: page1000}), instanceItems, found)
}}

func instanceItems(out *ec2.DescribeInstancesOutput) (all []item) {
	for _, r := range out.Reservations {
		all = append(all, itemsOf(r.Instances, func(i *types.Instance) []attribute {
			return withTags(i.Tags, attribute{"instance-state-name", string(cmp.Or(i.State, &types.InstanceState{}).Name)})
		})...)
	}
	return all
}

// balancerInterfaceType is the interface type of network load balancers. Instances of a cluster without DNS reach the API
// through the addresses of these interfaces.
const balancerInterfaceType = "network_load_balancer"

var balancerInterfaces = &resourceList{name: "network interfaces", attributes: []string{"vpc-id", "interface-type"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	in := &ec2.DescribeNetworkInterfacesInput{Filters: []types.Filter{awsapi.Filter("interface-type", balancerInterfaceType)}, MaxResults: page1000}
	return readPages(ctx, ec2.NewDescribeNetworkInterfacesPaginator(s.clients.EC2, in), interfaceItems, found)
}}

func interfaceItems(out *ec2.DescribeNetworkInterfacesOutput) []item {
	return itemsOf(out.NetworkInterfaces, func(n *types.NetworkInterface) []attribute {
		return []attribute{newAttribute("vpc-id", n.VpcId), {"interface-type", string(n.InterfaceType)}, newAttribute("description", n.Description)}
	})
}

var groups = &resourceList{name: "Auto Scaling groups", attributes: []string{"name"}, read: func(ctx context.Context, s listRequest, found func(item)) error {
	in := &autoscaling.DescribeAutoScalingGroupsInput{Filters: []asgtypes.Filter{{Name: aws.String("tag-key"), Values: []string{topology.TagCluster}}}, MaxRecords: page100}
	return readPages(ctx, autoscaling.NewDescribeAutoScalingGroupsPaginator(s.clients.AutoScaling, in), groupItems, found)
}}

func groupItems(out *autoscaling.DescribeAutoScalingGroupsOutput) []item {
	return itemsOf(out.AutoScalingGroups, func(g *asgtypes.AutoScalingGroup) []attribute {
		all := []attribute{newAttribute("name", g.AutoScalingGroupName)}
		for _, t := range g.Tags {
			all = append(all, newAttribute("tag:"+aws.ToString(t.Key), t.Value))
		}
		return all
	})
}

// readUnpaged calls found for each item of one response. It returns err instead if the call that produced out failed.
func readUnpaged[Output any](out *Output, err error, items func(*Output) []item, found func(item)) error {
	if err != nil {
		return err
	}
	for _, it := range items(out) {
		found(it)
	}
	return nil
}
