package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"k8s.io/kops/dnsprovider/pkg/dnsprovider"
	"k8s.io/kops/pkg/apis/kops"
	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup/awsup"
	"k8s.io/kops/util/pkg/awsinterfaces"

	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/desired/rendering"
)

// cloud is AWS as the request tells it. What a rendering does not need is kops's own stand-in for tests, whose
// clients are missing here: using one ends the process, rather than inventing an answer.
type cloud struct {
	*awsup.MockAWSCloud
	request rendering.Request
	cluster string
}

func newCloud(request rendering.Request, cluster string) cloud {
	mock, _ := awsup.BuildMockAWSCloud(request.Account.Region, "").WithTags(map[string]string{awsup.TagClusterName: cluster}).(*awsup.MockAWSCloud)
	c := cloud{mock, request, cluster}
	c.MockELBV2 = balancers{lb: request.LoadBalancer, cluster: cluster}
	c.MockRoute53, c.MockIAM, c.MockEC2 = zones{known: request.HostedZone}, profiles{roles: request.Profiles}, gateways{}
	return c
}

func (c cloud) AccountInfo(context.Context) (id, partition string, err error) {
	return c.request.Account.ID, c.request.Account.Partition, nil
}

func (c cloud) DescribeAvailabilityZones() ([]ec2types.AvailabilityZone, error) {
	var zones []ec2types.AvailabilityZone
	for _, name := range c.request.Account.Zones {
		zones = append(zones, ec2types.AvailabilityZone{
			RegionName: aws.String(c.request.Account.Region), ZoneName: aws.String(name), State: ec2types.AvailabilityZoneStateAvailable,
		})
	}
	return zones, nil
}

// DNS has none: the hosted zone was found before kops runs (see defaultZone), and kops would only ask the
// internet whether it is delegated.
func (cloud) DNS() (dnsprovider.Interface, error) { return nil, nil }

func (c cloud) FindVPCInfo(id string) (*fi.VPCInfo, error) {
	if c.request.Network.ID != id {
		return nil, nil
	}
	info := &fi.VPCInfo{CIDR: c.request.Network.CIDR}
	for _, s := range c.request.Network.Subnets {
		info.Subnets = append(info.Subnets, &fi.SubnetInfo{ID: s.ID, Zone: s.Zone, CIDR: s.CIDR})
	}
	return info, nil
}

func (c cloud) ResolveImage(name string) (*ec2types.Image, error) {
	image, found := c.request.Images[name]
	if !found && c.request.Sketch {
		image = rendering.Image{ID: name, Architecture: "x86_64", RootDevice: rendering.UsualDevice}
		if strings.Contains(name, "arm64") {
			image.Architecture = "arm64"
		}
	} else if !found {
		return nil, fmt.Errorf("image %q was not found in %s", name, c.request.Account.Region)
	}
	return &ec2types.Image{
		ImageId: aws.String(image.ID), Architecture: ec2types.ArchitectureValues(image.Architecture), RootDeviceName: aws.String(image.RootDevice),
	}, nil
}

// DefaultInstanceType is the first of kops's own candidates that runs the group's image. That all zones have it, AWS says
// when the plan is checked.
func (c cloud) DefaultInstanceType(_ *kops.Cluster, ig *kops.InstanceGroup) (string, error) {
	image, err := c.ResolveImage(ig.Spec.Image)
	if err != nil {
		return "", err
	}
	family, size := "t3", "medium"
	if image.Architecture == ec2types.ArchitectureValuesArm64 {
		family = "t4g"
	}
	if ig.Spec.Role == kops.InstanceGroupRoleBastion {
		size = "micro"
	}
	return family + "." + size, nil
}

func (c cloud) DescribeInstanceType(name string) (*ec2types.InstanceTypeInfo, error) {
	t, found := c.request.InstanceTypes[name]
	if !found {
		t, found = instancetype.Find(name)
	}
	if !found {
		return nil, fmt.Errorf("instance type %q is not known", name)
	}
	info := &ec2types.InstanceTypeInfo{
		InstanceType:  ec2types.InstanceType(name),
		ProcessorInfo: &ec2types.ProcessorInfo{},
		VCpuInfo:      &ec2types.VCpuInfo{DefaultVCpus: aws.Int32(int32(t.VCPUs))},
		MemoryInfo:    &ec2types.MemoryInfo{SizeInMiB: aws.Int64(int64(t.MemoryMiB))},
		NetworkInfo: &ec2types.NetworkInfo{
			MaximumNetworkInterfaces: aws.Int32(int32(t.Interfaces)), Ipv4AddressesPerInterface: aws.Int32(int32(t.AddressesEach)),
		},
	}
	for _, a := range t.Architectures {
		info.ProcessorInfo.SupportedArchitectures = append(info.ProcessorInfo.SupportedArchitectures, ec2types.ArchitectureType(a))
	}
	if t.GPUs > 0 {
		info.GpuInfo = &ec2types.GpuInfo{}
	}
	if t.Disks > 0 { // kops counts them, and checks nothing else of theirs
		disks := ec2types.DiskInfo{Count: aws.Int32(int32(t.Disks)), SizeInGB: aws.Int64(1)}
		info.InstanceStorageInfo = &ec2types.InstanceStorageInfo{Disks: []ec2types.DiskInfo{disks}}
	}
	return info, nil
}

func (c cloud) FindELBByNameTag(string) (*elbtypes.LoadBalancerDescription, error) {
	if lb := c.request.LoadBalancer; lb.Classic && lb.DNSName != "" {
		return &elbtypes.LoadBalancerDescription{DNSName: aws.String(lb.DNSName)}, nil
	}
	return nil, nil
}

func (c cloud) FindELBV2NetworkInterfacesByName(string, string) ([]ec2types.NetworkInterface, error) {
	var cards []ec2types.NetworkInterface
	for _, address := range c.request.LoadBalancer.Addresses {
		cards = append(cards, ec2types.NetworkInterface{PrivateIpAddress: aws.String(address)})
	}
	return cards, nil
}

func (c cloud) WithTags(tags map[string]string) awsup.AWSCloud {
	c.MockAWSCloud, _ = c.MockAWSCloud.WithTags(tags).(*awsup.MockAWSCloud)
	return c
}

// balancers has the network load balancer in front of the API servers, if there is one.
type balancers struct {
	awsinterfaces.ELBV2API
	lb      rendering.LoadBalancer
	cluster string
}

const balancerARN = "api"

func (b balancers) DescribeLoadBalancers(context.Context, *elbv2.DescribeLoadBalancersInput, ...func(*elbv2.Options)) (*elbv2.DescribeLoadBalancersOutput, error) {
	out := &elbv2.DescribeLoadBalancersOutput{}
	if b.lb.DNSName != "" && !b.lb.Classic {
		out.LoadBalancers = []elbv2types.LoadBalancer{{LoadBalancerArn: aws.String(balancerARN), LoadBalancerName: aws.String(balancerARN), DNSName: aws.String(b.lb.DNSName)}}
	}
	return out, nil
}

// DescribeTags gives the tags that kops finds its load balancer by.
func (b balancers) DescribeTags(context.Context, *elbv2.DescribeTagsInput, ...func(*elbv2.Options)) (*elbv2.DescribeTagsOutput, error) {
	tags := []elbv2types.Tag{{Key: aws.String("Name"), Value: aws.String("api." + b.cluster)}, {Key: aws.String(awsup.TagClusterName), Value: aws.String(b.cluster)}}
	return &elbv2.DescribeTagsOutput{TagDescriptions: []elbv2types.TagDescription{{ResourceArn: aws.String(balancerARN), Tags: tags}}}, nil
}

// zones has the cluster's hosted zone, if there is one.
type zones struct {
	awsinterfaces.Route53API
	known rendering.HostedZone
}

func (z zones) GetHostedZone(_ context.Context, in *route53.GetHostedZoneInput, _ ...func(*route53.Options)) (*route53.GetHostedZoneOutput, error) {
	zone := &route53types.HostedZone{Id: in.Id, Name: in.Id, Config: &route53types.HostedZoneConfig{}}
	if z.known.ID == aws.ToString(in.Id) {
		zone.Name, zone.Config.PrivateZone = aws.String(z.known.Name+"."), z.known.Private
	}
	return &route53.GetHostedZoneOutput{HostedZone: zone}, nil
}

func (z zones) ListHostedZonesByName(_ context.Context, in *route53.ListHostedZonesByNameInput, _ ...func(*route53.Options)) (*route53.ListHostedZonesByNameOutput, error) {
	out := &route53.ListHostedZonesByNameOutput{}
	if z.known.ID != "" {
		out.HostedZones = append(out.HostedZones, route53types.HostedZone{
			Id: aws.String(z.known.ID), Name: in.DNSName, Config: &route53types.HostedZoneConfig{PrivateZone: z.known.Private},
		})
	}
	return out, nil
}

// profiles are the instance profiles that the manifests give. kops-controller lets their roles join the cluster.
type profiles struct {
	awsinterfaces.IAMAPI
	roles map[string]string
}

func (p profiles) GetInstanceProfile(_ context.Context, in *iam.GetInstanceProfileInput, _ ...func(*iam.Options)) (*iam.GetInstanceProfileOutput, error) {
	role, found := p.roles[aws.ToString(in.InstanceProfileName)]
	if !found {
		return nil, fmt.Errorf("there is no instance profile %s", aws.ToString(in.InstanceProfileName))
	}
	return &iam.GetInstanceProfileOutput{InstanceProfile: &iamtypes.InstanceProfile{Roles: []iamtypes.Role{{RoleName: aws.String(role)}}}}, nil
}

// gateways has the internet gateway of a given VPC, which only Terraform is told.
type gateways struct{ awsinterfaces.EC2API }

func (gateways) DescribeInternetGateways(_ context.Context, in *ec2.DescribeInternetGatewaysInput, _ ...func(*ec2.Options)) (*ec2.DescribeInternetGatewaysOutput, error) {
	id := "igw-of-" + strings.Join(in.Filters[0].Values, "")
	return &ec2.DescribeInternetGatewaysOutput{InternetGateways: []ec2types.InternetGateway{{InternetGatewayId: aws.String(id)}}}, nil
}

// defaultZone is the id of the hosted zone that kops takes for a cluster that names none: the request's, if that is as
// public as the cluster's DNS. It is empty otherwise.
func (c cloud) defaultZone(cluster *kops.Cluster) string {
	if zone := c.request.HostedZone; zone.Private == cluster.UsesPrivateDNS() {
		return zone.ID
	}
	return ""
}
