// Package launchtemplate converts a desired launch template to the format of an EC2 request.
package launchtemplate

import (
	"encoding/base64"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// Data returns the full content of a launch template version, for creating it and for dry runs. It sets and omits the same fields
// as kops, because kops compares them. root is the name of the AMI's root device. ids has the AWS IDs of the security groups, key
// pair and instance profile; those that it lacks are omitted.
func Data(want topology.LaunchTemplate, ami, root string, ids topology.Bindings) *ec2types.RequestLaunchTemplateData {
	idOf := func(ref topology.Ref) *string {
		id, _ := ids.ID(ref)
		return awsapi.StringOrNil(id)
	}

	var groups []string
	for _, group := range want.SecurityGroups {
		if id := idOf(group); id != nil {
			groups = append(groups, *id)
		}
	}

	userData := base64.StdEncoding.EncodeToString([]byte(want.UserData))
	data := &ec2types.RequestLaunchTemplateData{
		ImageId:      &ami,
		InstanceType: ec2types.InstanceType(want.InstanceType),
		KeyName:      idOf(want.KeyPair),
		NetworkInterfaces: []ec2types.LaunchTemplateInstanceNetworkInterfaceSpecificationRequest{{
			DeviceIndex:              aws.Int32(0),
			DeleteOnTermination:      aws.Bool(true),
			AssociatePublicIpAddress: &want.AssociatePublicIP,
			Groups:                   groups,
			Ipv6AddressCount:         aws.Int32(int32(want.IPv6Addresses)),
		}},
		BlockDeviceMappings:   blockDevices(want.BlockDevices, root),
		MetadataOptions:       metadataOptions(want),
		Monitoring:            &ec2types.LaunchTemplatesMonitoringRequest{Enabled: aws.Bool(want.Monitoring)},
		TagSpecifications:     instanceTags(want),
		UserData:              awsapi.StringOrNil(userData),
		InstanceMarketOptions: marketOptions(want.Spot),
	}

	if want.EBSOptimized {
		data.EbsOptimized = aws.Bool(true) // like kops, omit the field instead of sending false
	}
	if want.CPUCredits != "" {
		data.CreditSpecification = &ec2types.CreditSpecificationRequest{CpuCredits: aws.String(want.CPUCredits)}
	}
	if want.Tenancy != "" {
		data.Placement = &ec2types.LaunchTemplatePlacementRequest{Tenancy: ec2types.Tenancy(want.Tenancy)}
	}
	if profile := idOf(want.InstanceProfile); profile != nil {
		data.IamInstanceProfile = &ec2types.LaunchTemplateIamInstanceProfileSpecificationRequest{Name: profile}
	}
	return data
}

// marketOptions returns the Spot options, or nil for On-Demand instances.
func marketOptions(spot topology.SpotOptions) *ec2types.LaunchTemplateInstanceMarketOptionsRequest {
	if spot == (topology.SpotOptions{}) {
		return nil
	}
	return &ec2types.LaunchTemplateInstanceMarketOptionsRequest{
		MarketType: ec2types.MarketTypeSpot,
		SpotOptions: &ec2types.LaunchTemplateSpotMarketOptionsRequest{
			MaxPrice:                     aws.String(spot.MaxPrice),
			BlockDurationMinutes:         awsapi.Int32OrNil(spot.DurationMinutes),
			InstanceInterruptionBehavior: ec2types.InstanceInterruptionBehavior(spot.Interruption),
		},
	}
}

func metadataOptions(want topology.LaunchTemplate) *ec2types.LaunchTemplateInstanceMetadataOptionsRequest {
	ipv6 := ec2types.LaunchTemplateInstanceMetadataProtocolIpv6Disabled
	if want.MetadataIPv6 {
		ipv6 = ec2types.LaunchTemplateInstanceMetadataProtocolIpv6Enabled
	}
	return &ec2types.LaunchTemplateInstanceMetadataOptionsRequest{
		HttpProtocolIpv6:        ipv6,
		HttpTokens:              ec2types.LaunchTemplateHttpTokensState(want.HTTPTokens),
		HttpPutResponseHopLimit: aws.Int32(int32(want.HTTPHopLimit)),
	}
}

// blockDevices converts the block device mappings. It replaces the [topology.RootDevice] placeholder with root, the name of the
// AMI's root device.
func blockDevices(devices []topology.BlockDevice, root string) []ec2types.LaunchTemplateBlockDeviceMappingRequest {
	var mappings []ec2types.LaunchTemplateBlockDeviceMappingRequest
	for _, device := range devices {
		mapping := ec2types.LaunchTemplateBlockDeviceMappingRequest{DeviceName: aws.String(device.Device)}
		if device.Device == topology.RootDevice {
			mapping.DeviceName = aws.String(root)
		}

		if device.Ephemeral != "" {
			mapping.VirtualName = aws.String(device.Ephemeral)
		} else {
			mapping.Ebs = &ec2types.LaunchTemplateEbsBlockDeviceRequest{
				VolumeType:          ec2types.VolumeType(device.Type),
				VolumeSize:          awsapi.Int32OrNil(device.SizeGiB),
				Iops:                awsapi.Int32OrNil(device.IOPS),
				Throughput:          awsapi.Int32OrNil(device.Throughput),
				Encrypted:           aws.Bool(device.Encrypted),
				KmsKeyId:            awsapi.StringOrNil(device.KMSKey),
				DeleteOnTermination: aws.Bool(device.DeleteOnTermination),
			}
		}
		mappings = append(mappings, mapping)
	}
	return mappings
}

// instanceTags returns the tags for a launched instance, its volumes and, unless UntaggedInterfaces is set, its network
// interfaces.
func instanceTags(want topology.LaunchTemplate) []ec2types.LaunchTemplateTagSpecificationRequest {
	if len(want.Tags) == 0 {
		return nil
	}

	tagged := []ec2types.ResourceType{ec2types.ResourceTypeInstance, ec2types.ResourceTypeVolume}
	if !want.UntaggedInterfaces {
		tagged = append(tagged, ec2types.ResourceTypeNetworkInterface)
	}

	var specs []ec2types.LaunchTemplateTagSpecificationRequest
	for _, resourceType := range tagged {
		specs = append(specs, ec2types.LaunchTemplateTagSpecificationRequest{
			ResourceType: resourceType,
			Tags:         awsapi.EC2Tags(want.Tags),
		})
	}
	return specs
}
