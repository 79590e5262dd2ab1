package terraform

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/topology"
)

func convertLaunchTemplate(b *block) topology.Resource {
	network := b.child("network_interfaces")
	metadata := b.child("metadata_options")
	market := b.child("instance_market_options")
	spot := market.child("spot_options")
	tags := b.tags()
	ami := b.text("image_id")
	group := b.Manifests.groups[tags[topology.TagGroup]]
	lt := topology.LaunchTemplate{
		Name: b.name(), Image: cmp.Or(group.Image, b.Images[ami], ami), InstanceType: b.text("instance_type"),
		KeyPair: b.ref("key_name", b.sharedKeyPair), InstanceProfile: b.child("iam_instance_profile").ref("name", b.sharedInstanceProfile),
		SecurityGroups: network.refs("security_groups", b.sharedSecurityGroup), AssociatePublicIP: network.flag("associate_public_ip_address"),
		IPv6Addresses: network.number("ipv6_address_count"), HTTPTokens: metadata.text("http_tokens"),
		HTTPHopLimit: metadata.number("http_put_response_hop_limit"), MetadataIPv6: metadata.text("http_protocol_ipv6") == "enabled",
		Monitoring: b.child("monitoring").flag("enabled"), EBSOptimized: b.flag("ebs_optimized"),
		CPUCredits: b.child("credit_specification").text("cpu_credits"), Tenancy: b.child("placement").text("tenancy"),
		Spot: topology.SpotOptions{
			MaxPrice: spot.text("max_price"), DurationMinutes: spot.number("block_duration_minutes"), Interruption: spot.text("instance_interruption_behavior"),
		},
		BlockDevices: convertBlockDevices(b, group), Tags: tags, Ownership: topology.Owned,
	}
	b.markRead("lifecycle") // it tells Terraform in which order to replace the resource
	network.expect("delete_on_termination", "true")
	metadata.expect("http_endpoint", "enabled")
	market.expect("market_type", "spot")
	var tagged []string
	for _, specification := range b.blocks("tag_specifications") {
		if tagged = append(tagged, specification.text("resource_type")); !maps.Equal(specification.tags(), tags) {
			b.reportValue("tag_specifications")
		}
	}
	lt.UntaggedInterfaces = slices.Equal(sorted(tagged), []string{"instance", "volume"})
	if !lt.UntaggedInterfaces && !slices.Equal(sorted(tagged), []string{"instance", "network-interface", "volume"}) {
		b.reportValue("tag_specifications")
	}
	b.userData[lt.Name] = b.file("user_data")
	return lt
}

// convertBlockDevices lists the root device, which kops writes first, and then the others by name.
func convertBlockDevices(b *block, group groupSpec) (devices []topology.BlockDevice) {
	for _, mapping := range b.blocks("block_device_mappings") {
		ebs := mapping.child("ebs")
		device := topology.BlockDevice{
			Device: mapping.text("device_name"), Ephemeral: mapping.text("virtual_name"), Type: ebs.text("volume_type"), SizeGiB: ebs.number("volume_size"),
			IOPS: ebs.number("iops"), Throughput: ebs.number("throughput"), Encrypted: ebs.flag("encrypted"), KMSKey: ebs.text("kms_key_id"),
			DeleteOnTermination: ebs.flag("delete_on_termination"),
		}
		if len(devices) == 0 {
			device.Device = topology.RootDevice
		}
		for _, volume := range group.Volumes { // kops's Terraform output always says true
			if volume.Device == device.Device && volume.DeleteOnTermination != nil {
				device.DeleteOnTermination = *volume.DeleteOnTermination
			}
		}
		devices = append(devices, device)
	}
	slices.SortFunc(devices[min(1, len(devices)):], func(a, b topology.BlockDevice) int { return cmp.Compare(a.Device, b.Device) })
	return devices
}
