package discovery

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeInstances reads the cluster's instances, except terminated ones, which AWS keeps listing for about an hour.
func observeInstances(ctx context.Context, o *discovery) error {
	alive := awsapi.Filter("instance-state-name", "pending", "running", "shutting-down", "stopping", "stopped")
	instances, err := awsapi.Instances(ctx, o.clients.EC2, &ec2.DescribeInstancesInput{
		Filters:    append(o.ownershipFilters(), alive),
		MaxResults: page1000,
	})
	if err != nil {
		return fmt.Errorf("list the cluster's instances: %w", err)
	}

	o.ec2Instances = instances
	return nil
}

// A membership is an Auto Scaling group's record of one of its instances.
type membership struct {
	group string
	asgtypes.Instance
}

// membershipsByInstance returns the group membership of each instance, by instance ID. warmPools has the warm pool instances by
// group name, and is nil if they have not been read yet.
func (o *discovery) membershipsByInstance(warmPools map[string][]asgtypes.Instance) map[string]membership {
	byInstance := map[string]membership{}
	for _, group := range o.groups.found {
		name := aws.ToString(group.AutoScalingGroupName)
		for _, instance := range slices.Concat(group.Instances, warmPools[name]) {
			byInstance[aws.ToString(instance.InstanceId)] = membership{group: name, Instance: instance}
		}
	}
	return byInstance
}

// Tags that EC2 sets on instances launched from a launch template. They remain when an instance leaves its group.
const (
	tagTemplateID      = "aws:ec2launchtemplate:id"
	tagTemplateVersion = "aws:ec2launchtemplate:version"
)

// launchedFrom returns the launch template version of an instance. It prefers the instance's tags, and falls back to the
// group's record.
func (o *discovery) launchedFrom(found ec2types.Instance, member membership) templateVersion {
	id := awsapi.TagValue(found.Tags, tagTemplateID)
	version := awsapi.TagValue(found.Tags, tagTemplateVersion)
	if id != "" && version != "" {
		return templateVersion{template: id, number: version}
	}

	if member.LaunchTemplate == nil {
		return templateVersion{}
	}
	return o.resolveVersion(aws.ToString(member.LaunchTemplate.LaunchTemplateId), aws.ToString(member.LaunchTemplate.Version))
}

// versionsOf returns the launch template version that an instance equals, and those of which it may have some tags and labels.
func (o *discovery) versionsOf(found ec2types.Instance, member membership) (current templateVersion, pending []templateVersion) {
	current = o.launchedFrom(found, member)
	relabel, _ := topology.ParseRelabel(awsapi.TagValue(found.Tags, topology.TagRelabeled)) // findDamagedTag reports the error
	current.number = cmp.Or(relabel.Version, current.number)

	for _, number := range relabel.Pending {
		pending = append(pending, templateVersion{template: current.template, number: number})
	}
	return current, pending
}

// listAttachments returns [topology.Instance.Attachments]. Volumes and interfaces that were attached later, as by etcd-manager or a
// CSI or CNI driver, belong to whatever made them.
func listAttachments(found ec2types.Instance, template topology.LaunchTemplate) (ids []string) {
	for _, mapping := range found.BlockDeviceMappings {
		device := aws.ToString(mapping.DeviceName)
		isFromTemplate := slices.ContainsFunc(template.BlockDevices, func(d topology.BlockDevice) bool { return d.Device == device })
		if mapping.Ebs != nil && (isFromTemplate || device == aws.ToString(found.RootDeviceName)) {
			ids = append(ids, aws.ToString(mapping.Ebs.VolumeId))
		}
	}

	for _, eni := range found.NetworkInterfaces {
		isPrimary := eni.Attachment != nil && aws.ToInt32(eni.Attachment.DeviceIndex) == 0
		if isPrimary && !template.UntaggedInterfaces {
			ids = append(ids, aws.ToString(eni.NetworkInterfaceId))
		}
	}
	return ids
}

// convertInstances fills o.instances with the cluster's instances and their group membership, sorted by ID.
func convertInstances(o *discovery) {
	members := o.membershipsByInstance(o.groups.warmInstances)
	for _, found := range o.ec2Instances {
		if o.hasOwnershipTags(ec2Tags(found.Tags)) {
			member := members[aws.ToString(found.InstanceId)]
			o.instances = append(o.instances, o.convertInstance(found, member))
		}
	}

	slices.SortFunc(o.instances, func(a, b topology.Instance) int { return strings.Compare(a.ID, b.ID) })
}

// convertInstance combines what EC2 and Auto Scaling know about an instance. member is zero for one that is in no group.
func (o *discovery) convertInstance(found ec2types.Instance, member membership) topology.Instance {
	tags := ec2Tags(found.Tags)
	version, _ := o.versionsOf(found, member)
	template := o.launchTemplates.converted[version]

	// An instance that Quorate has detached counts as detached even while its group still lists it.
	if topology.IsDetaching(string(member.LifecycleState)) && tags[topology.TagDetachedFrom] != "" {
		member = membership{}
	}

	instance := topology.Instance{
		ID:                 aws.ToString(found.InstanceId),
		State:              string(valueOrZero(found.State).Name),
		Role:               topology.RoleOf(tags),
		NodePool:           tags[topology.TagNodePool],
		Zone:               aws.ToString(valueOrZero(found.Placement).AvailabilityZone),
		Subnet:             o.refByID(found.SubnetId),
		InstanceType:       string(found.InstanceType),
		Spot:               found.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot,
		Template:           template.Digest,
		TemplateVersion:    version.number,
		Attachments:        listAttachments(found, template.Content),
		Addresses:          listAddresses(found),
		EtcdVersions:       tags[topology.TagEtcdVersions],
		BootedWith:         tags[topology.TagBootedWith],
		Lifecycle:          string(member.LifecycleState),
		Protected:          aws.ToBool(member.ProtectedFromScaleIn),
		ProtectedByQuorate: tags[topology.TagProtected] != "",
		Healthy:            strings.EqualFold(aws.ToString(member.HealthStatus), "Healthy"),
		Launched:           aws.ToTime(found.LaunchTime),
		MountedGiB:         parseMountedSizes(tags),
	}
	instance.Relabel, _ = topology.ParseRelabel(tags[topology.TagRelabeled])      // findDamagedTag reports the error
	instance.ReadyAfter, _ = time.ParseDuration(tags[topology.TagReadyAfter])     // zero if the tag is missing or invalid
	instance.PrivateIP, _ = netip.ParseAddr(aws.ToString(found.PrivateIpAddress)) // a pending instance may have no address yet

	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: member.group}
	detachedFrom := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: tags[topology.TagDetachedFrom]}
	switch {
	case o.resources[group] != nil:
		instance.Group = group
	case o.resources[detachedFrom] != nil:
		instance.Detached = detachedFrom
	case instance.NodePool != "":
		instance.Pool = topology.NodePool{Name: cmp.Or(tags[topology.TagGroup], instance.NodePool)}.Ref()
	}
	return instance
}

// parseMountedSizes returns, by ETCD/MEMBER, the size in GiB that each resized etcd volume had when the instance mounted it.
// Quorate records these sizes in instance tags. It returns nil if there are none.
func parseMountedSizes(tags topology.Tags) (sizes map[string]int) {
	for key, value := range tags {
		member, found := strings.CutPrefix(key, topology.TagMountedSize)
		if !found {
			continue
		}
		size, err := strconv.Atoi(value)
		if err != nil {
			continue // findDamagedTag reports it
		}

		if sizes == nil {
			sizes = map[string]int{}
		}
		sizes[member] = size
	}
	return sizes
}

// listAddresses returns [topology.Instance.Addresses].
func listAddresses(found ec2types.Instance) (prefixes []netip.Prefix) {
	add := func(text *string, length string) {
		if prefix, err := netip.ParsePrefix(aws.ToString(text) + length); err == nil && !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}

	add(found.PrivateIpAddress, "/32")
	for _, eni := range found.NetworkInterfaces {
		for _, address := range eni.PrivateIpAddresses {
			add(address.PrivateIpAddress, "/32")
		}
		for _, address := range eni.Ipv6Addresses {
			add(address.Ipv6Address, "/128")
		}
		for _, prefix := range eni.Ipv4Prefixes {
			add(prefix.Ipv4Prefix, "")
		}
		for _, prefix := range eni.Ipv6Prefixes {
			add(prefix.Ipv6Prefix, "")
		}
	}
	return prefixes
}
