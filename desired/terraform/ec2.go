package terraform

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

func convertLaunchTemplate(b *block) topology.Resource {
	network := b.nestedBlock("network_interfaces")
	metadata := b.nestedBlock("metadata_options")
	market := b.nestedBlock("instance_market_options")
	spot := market.nestedBlock("spot_options")
	tags := b.tags()
	ami := b.stringAttr("image_id")
	group := b.Manifests.groups[tags[topology.TagGroup]]

	template := topology.LaunchTemplate{
		Name:              b.resourceName(),
		Image:             cmp.Or(group.Image, b.Images[ami], ami),
		InstanceType:      b.stringAttr("instance_type"),
		KeyPair:           b.refAttr("key_name", b.sharedKeyPair),
		InstanceProfile:   b.nestedBlock("iam_instance_profile").refAttr("name", b.sharedInstanceProfile),
		SecurityGroups:    network.refsAttr("security_groups", b.sharedSecurityGroup),
		AssociatePublicIP: network.boolAttr("associate_public_ip_address"),
		IPv6Addresses:     network.intAttr("ipv6_address_count"),
		HTTPTokens:        metadata.stringAttr("http_tokens"),
		HTTPHopLimit:      metadata.intAttr("http_put_response_hop_limit"),
		MetadataIPv6:      metadata.stringAttr("http_protocol_ipv6") == "enabled",
		Monitoring:        b.nestedBlock("monitoring").boolAttr("enabled"),
		EBSOptimized:      b.boolAttr("ebs_optimized"),
		CPUCredits:        b.nestedBlock("credit_specification").stringAttr("cpu_credits"),
		Tenancy:           b.nestedBlock("placement").stringAttr("tenancy"),
		Spot: topology.SpotOptions{
			MaxPrice:        spot.stringAttr("max_price"),
			DurationMinutes: spot.intAttr("block_duration_minutes"),
			Interruption:    spot.stringAttr("instance_interruption_behavior"),
		},
		BlockDevices: convertBlockDevices(b, group),
		Tags:         tags,
		Ownership:    topology.Owned,
	}

	b.markRead("lifecycle") // it tells Terraform in which order to replace the resource
	network.expectValue("delete_on_termination", "true")
	metadata.expectValue("http_endpoint", "enabled")
	market.expectValue("market_type", "spot")

	var tagged []string
	for _, specification := range b.nestedBlocks("tag_specifications") {
		tagged = append(tagged, specification.stringAttr("resource_type"))
		if !maps.Equal(specification.tags(), tags) {
			b.reportUnsupportedValue("tag_specifications")
		}
	}
	slices.Sort(tagged)
	template.UntaggedInterfaces = slices.Equal(tagged, []string{"instance", "volume"})
	if !template.UntaggedInterfaces && !slices.Equal(tagged, []string{"instance", "network-interface", "volume"}) {
		b.reportUnsupportedValue("tag_specifications")
	}

	b.userData[template.Name] = b.fileAttr("user_data")
	return template
}

// convertBlockDevices returns the root device, which kops writes first, followed by the other devices sorted by name.
func convertBlockDevices(b *block, group groupSpec) (devices []topology.BlockDevice) {
	for _, mapping := range b.nestedBlocks("block_device_mappings") {
		ebs := mapping.nestedBlock("ebs")
		device := topology.BlockDevice{
			Device:              mapping.stringAttr("device_name"),
			Ephemeral:           mapping.stringAttr("virtual_name"),
			Type:                ebs.stringAttr("volume_type"),
			SizeGiB:             ebs.intAttr("volume_size"),
			IOPS:                ebs.intAttr("iops"),
			Throughput:          ebs.intAttr("throughput"),
			Encrypted:           ebs.boolAttr("encrypted"),
			KMSKey:              ebs.stringAttr("kms_key_id"),
			DeleteOnTermination: ebs.boolAttr("delete_on_termination"),
		}

		if len(devices) == 0 {
			device.Device = topology.RootDevice
		}
		for _, volume := range group.Volumes { // kops's Terraform output always has delete_on_termination = true
			if volume.Device == device.Device && volume.DeleteOnTermination != nil {
				device.DeleteOnTermination = *volume.DeleteOnTermination
			}
		}
		devices = append(devices, device)
	}

	if len(devices) > 1 {
		slices.SortFunc(devices[1:], func(a, b topology.BlockDevice) int { return cmp.Compare(a.Device, b.Device) })
	}
	return devices
}

func convertKeyPair(b *block) topology.Resource {
	words := strings.Fields(b.fileAttr("public_key"))
	withoutComment := words[:min(2, len(words))]

	// A key pair that spec.sshKeyName names is shared. Only kops's Terraform target treats it as owned by the cluster.
	if b.resourceName() == b.Manifests.cluster.Spec.SSHKeyName {
		b.markRead("tags")
		return topology.KeyPair{Name: b.resourceName(), Ownership: topology.Shared}
	}
	return topology.KeyPair{
		Name:      b.resourceName(),
		PublicKey: strings.Join(withoutComment, " "),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

func (c *config) sharedKeyPair(name string) topology.Ref {
	return c.addResource(topology.KeyPair{Name: name, Ownership: topology.Shared})
}

// convertVolume converts an etcd volume. kops's etcd tag has the value MEMBER/MEMBER,MEMBER,…: the volume's own member, and then
// all members.
func convertVolume(b *block) topology.Resource {
	volume := topology.Volume{
		Name:       b.resourceName(),
		Zone:       b.stringAttr("availability_zone"),
		Type:       b.stringAttr("type"),
		SizeGiB:    b.intAttr("size"),
		IOPS:       b.intAttr("iops"),
		Throughput: b.intAttr("throughput"),
		Encrypted:  b.boolAttr("encrypted"),
		KMSKey:     b.stringAttr("kms_key_id"),
		Tags:       b.tags(),
		Ownership:  topology.Owned,
	}

	for key, value := range volume.Tags {
		if etcd, isEtcdTag := strings.CutPrefix(key, topology.TagEtcdPrefix); isEtcdTag {
			member, members, _ := strings.Cut(value, "/")
			volume.EtcdCluster = etcd
			volume.Member = member
			volume.Members = sortedCopy(strings.Split(members, ","))
		}
	}
	return volume
}
