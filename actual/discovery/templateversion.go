package discovery

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// templateVersion is one version of a launch template.
type templateVersion struct {
	template string // id
	number   string
}

// observeTemplateVersions reads the latest version of each template, and the versions that groups and instances use.
func observeTemplateVersions(ctx context.Context, o *discovery) error {
	versions, err := fetchLists(ctx, o.launchTemplates.found, o.readVersions)
	if err != nil {
		return err
	}

	o.launchTemplates.versions = map[templateVersion]ec2types.LaunchTemplateVersion{}
	for _, found := range versions {
		version := templateVersion{template: aws.ToString(found.LaunchTemplateId), number: formatVersion(found.VersionNumber)}
		o.launchTemplates.versions[version] = found
	}
	return nil
}

// readVersions returns the needed versions of a template. It only uses the cache if the latest version is the only one needed.
// Versions are immutable but can be deleted, and the template list only proves that the latest one still exists.
func (o *discovery) readVersions(ctx context.Context, template ec2types.LaunchTemplate) ([]ec2types.LaunchTemplateVersion, error) {
	name := aws.ToString(template.LaunchTemplateName)
	needed := o.versionsNeeded(template)
	needsOnlyLatest := len(needed) == 1

	// The key names one version of one template. A template that is created again gets other keys.
	created := aws.ToTime(template.CreateTime).UnixNano()
	cacheKey := fmt.Sprintln(o.scope.Region, aws.ToString(template.LaunchTemplateId), name, created, needed)
	if needsOnlyLatest {
		if versions, found := o.loadCachedVersions(cacheKey); found {
			return versions, nil
		}
	}

	versions, err := o.describeVersions(ctx, template, needed)
	if err != nil {
		return nil, fmt.Errorf("read the versions of launch template %s: %w", name, err)
	}

	// Every template has a version, so an empty response is incomplete. Accepting it would make the whole template differ and
	// roll all its instances.
	if len(versions) == 0 {
		incomplete := &awsapi.IncompleteError{Operation: "DescribeLaunchTemplateVersions"}
		return nil, fmt.Errorf("read the versions of launch template %s: %w", name, incomplete)
	}

	isWhatWasAsked := len(versions) == 1 && formatVersion(versions[0].VersionNumber) == needed[0]
	if needsOnlyLatest && isWhatWasAsked && versions[0].LaunchTemplateData != nil {
		o.cacheVersions(cacheKey, versions)
	}
	return versions, nil
}

// loadCachedVersions returns what [discovery.cacheVersions] has stored. A damaged entry counts as missing.
func (o *discovery) loadCachedVersions(key string) (versions []ec2types.LaunchTemplateVersion, found bool) {
	data, found := o.scope.Cache.Load(key)
	if !found {
		return nil, false
	}
	if err := json.Unmarshal(data, &versions); err != nil {
		return nil, false
	}
	return versions, true
}

// cacheVersions stores versions for later observations. A failure only costs them a call.
func (o *discovery) cacheVersions(key string, versions []ec2types.LaunchTemplateVersion) {
	if data, err := json.Marshal(versions); err == nil {
		o.scope.Cache.Store(key, data)
	}
}

// describeVersions returns at least those of the numbered versions that still exist.
func (o *discovery) describeVersions(
	ctx context.Context,
	template ec2types.LaunchTemplate,
	numbers []string,
) ([]ec2types.LaunchTemplateVersion, error) {
	out, err := o.clients.EC2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: template.LaunchTemplateId,
		Versions:         numbers,
	})
	if awscall.IsNotFound(err) { // one of them was deleted
		return o.listAllVersions(ctx, template)
	}
	if err != nil {
		return nil, err
	}
	return out.LaunchTemplateVersions, nil
}

func (o *discovery) listAllVersions(ctx context.Context, template ec2types.LaunchTemplate) ([]ec2types.LaunchTemplateVersion, error) {
	pages := ec2.NewDescribeLaunchTemplateVersionsPaginator(o.clients.EC2, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: template.LaunchTemplateId,
		MaxResults:       page200,
	})
	return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeLaunchTemplateVersionsOutput) []ec2types.LaunchTemplateVersion {
		return p.LaunchTemplateVersions
	})
}

// versionsNeeded returns the numbers of a template's latest version and of the versions that groups and instances use. It runs
// while the warm pools are still being read, so for their instances it relies on their tags.
func (o *discovery) versionsNeeded(template ec2types.LaunchTemplate) []string {
	var used []templateVersion
	for _, group := range o.groups.found {
		used = append(used, o.launchedVersion(group))
		used = append(used, o.markedVersions(group)...)
	}
	members := o.membershipsByInstance(nil)
	for _, instance := range o.ec2Instances {
		current, pending := o.versionsOf(instance, members[aws.ToString(instance.InstanceId)])
		used = append(used, current)
		used = append(used, pending...)
	}

	needed := map[string]bool{formatVersion(template.LatestVersionNumber): true}
	for _, version := range used {
		if version.template == aws.ToString(template.LaunchTemplateId) {
			needed[version.number] = true
		}
	}
	return slices.Sorted(maps.Keys(needed))
}

// markedVersions returns the versions that a group's rollout began from or has halted at. A rollback compares their content.
func (o *discovery) markedVersions(group asgtypes.AutoScalingGroup) (versions []templateVersion) {
	marks := GroupOf(group).Marks

	for _, number := range []string{marks.RolledFrom.Version, marks.Halt.Version, marks.Halt.LastGoodVersion} {
		if topology.IsNewerTemplateVersion(number, "0") { // a tag can be edited, and EC2 rejects anything but a number
			versions = append(versions, templateVersion{template: o.launchedVersion(group).template, number: number})
		}
	}
	return versions
}

func formatVersion(n *int64) string { return strconv.FormatInt(aws.ToInt64(n), 10) }

// resolveVersion resolves "$Latest", "$Default" or an empty version to the template's current version number. Any other version
// is returned unchanged.
func (o *discovery) resolveVersion(template, version string) templateVersion {
	for _, found := range o.launchTemplates.found {
		if aws.ToString(found.LaunchTemplateId) != template {
			continue
		}
		switch version {
		case topology.LatestVersion:
			return templateVersion{template: template, number: formatVersion(found.LatestVersionNumber)}
		case topology.DefaultVersion, "":
			return templateVersion{template: template, number: formatVersion(found.DefaultVersionNumber)}
		}
	}
	return templateVersion{template: template, number: version}
}

// launchedVersion returns the launch template version that a group launches new instances from.
func (o *discovery) launchedVersion(group asgtypes.AutoScalingGroup) templateVersion {
	spec := awsapi.LaunchTemplateOf(group)
	if spec == nil {
		return templateVersion{}
	}
	return o.resolveVersion(aws.ToString(spec.LaunchTemplateId), aws.ToString(spec.Version))
}

// convertTemplateVersion converts one launch template version from EC2's format to Quorate's. It refers to the key pair and
// instance profile by name even if they no longer exist, so that deleting a key pair does not change the hash of the template's
// content, which would replace the instances.
func (o *discovery) convertTemplateVersion(name string, version ec2types.LaunchTemplateVersion) topology.LaunchTemplate {
	data := valueOrZero(version.LaunchTemplateData)
	image := o.images.findByID(aws.ToString(data.ImageId))
	rootDevice := cmp.Or(aws.ToString(image.RootDeviceName), guessRootDevice(data.BlockDeviceMappings))
	eni := primaryInterface(data)
	metadata := valueOrZero(data.MetadataOptions)

	content := topology.LaunchTemplate{
		Name:               name,
		Image:              o.imageName(name, aws.ToString(data.ImageId)),
		AMIName:            actual.AMI{Owner: aws.ToString(image.OwnerId), Name: aws.ToString(image.Name)}.FullName(),
		InstanceType:       string(data.InstanceType),
		KeyPair:            optionalRef(topology.KindKeyPair, aws.ToString(data.KeyName)),
		InstanceProfile:    optionalRef(topology.KindInstanceProfile, profileName(data.IamInstanceProfile)),
		SecurityGroups:     o.refsByID(eni.Groups),
		AssociatePublicIP:  aws.ToBool(eni.AssociatePublicIpAddress),
		IPv6Addresses:      int(aws.ToInt32(eni.Ipv6AddressCount)),
		BlockDevices:       convertBlockDevices(data.BlockDeviceMappings, rootDevice),
		HTTPTokens:         string(cmp.Or(metadata.HttpTokens, ec2types.LaunchTemplateHttpTokensStateOptional)),
		HTTPHopLimit:       int(cmp.Or(aws.ToInt32(metadata.HttpPutResponseHopLimit), 1)),
		MetadataIPv6:       metadata.HttpProtocolIpv6 == ec2types.LaunchTemplateInstanceMetadataProtocolIpv6Enabled,
		Monitoring:         data.Monitoring != nil && aws.ToBool(data.Monitoring.Enabled),
		EBSOptimized:       aws.ToBool(data.EbsOptimized),
		CPUCredits:         aws.ToString(valueOrZero(data.CreditSpecification).CpuCredits),
		Tenancy:            string(valueOrZero(data.Placement).Tenancy),
		Spot:               convertSpotOptions(data.InstanceMarketOptions),
		UserData:           decodeUserData(aws.ToString(data.UserData)),
		Tags:               specifiedTags(data.TagSpecifications),
		UntaggedInterfaces: omitsInterfaces(data.TagSpecifications),
		Ownership:          topology.Owned,
	}

	if setup, ok := strings.CutPrefix(aws.ToString(version.VersionDescription), topology.EtcdSetupPrefix); ok {
		content.EtcdSetup = setup
	}
	return content
}

func convertSpotOptions(market *ec2types.LaunchTemplateInstanceMarketOptions) topology.SpotOptions {
	if market == nil || market.MarketType != ec2types.MarketTypeSpot || market.SpotOptions == nil {
		return topology.SpotOptions{}
	}
	return topology.SpotOptions{
		MaxPrice:        aws.ToString(market.SpotOptions.MaxPrice),
		DurationMinutes: int(aws.ToInt32(market.SpotOptions.BlockDurationMinutes)),
		Interruption:    string(market.SpotOptions.InstanceInterruptionBehavior),
	}
}

// primaryInterface returns a template's first network interface. If it has none, the result has the template's top-level
// security groups.
func primaryInterface(data ec2types.ResponseLaunchTemplateData) ec2types.LaunchTemplateInstanceNetworkInterfaceSpecification {
	if len(data.NetworkInterfaces) == 0 {
		return ec2types.LaunchTemplateInstanceNetworkInterfaceSpecification{Groups: data.SecurityGroupIds}
	}
	return data.NetworkInterfaces[0]
}

// optionalRef returns a reference, or the zero reference if name is empty.
func optionalRef(kind topology.Kind, name string) topology.Ref {
	if name == "" {
		return topology.Ref{}
	}
	return topology.Ref{Kind: kind, Name: name}
}

// profileName returns the name of an instance profile that a template specifies by name or ARN.
func profileName(profile *ec2types.LaunchTemplateIamInstanceProfileSpecification) string {
	if profile == nil {
		return ""
	}
	arn := aws.ToString(profile.Arn)
	return cmp.Or(aws.ToString(profile.Name), arn[strings.LastIndex(arn, "/")+1:])
}

// guessRootDevice returns the first device with a common root device name. It is the fallback for a deregistered image, so that
// deregistering an image does not change the hash of the template's content. Manifests may not use these names for other volumes.
func guessRootDevice(mappings []ec2types.LaunchTemplateBlockDeviceMapping) string {
	for _, mapping := range mappings {
		if name := aws.ToString(mapping.DeviceName); slices.Contains([]string{"/dev/xvda", "/dev/sda", "/dev/sda1"}, name) {
			return name
		}
	}
	return ""
}

// convertBlockDevices converts block device mappings. The root device comes first, followed by the others sorted by name.
func convertBlockDevices(mappings []ec2types.LaunchTemplateBlockDeviceMapping, root string) []topology.BlockDevice {
	var devices []topology.BlockDevice
	for _, mapping := range mappings {
		devices = append(devices, convertBlockDevice(mapping, root))
	}

	slices.SortFunc(devices, func(a, b topology.BlockDevice) int {
		switch {
		case a.Device == topology.RootDevice:
			return -1
		case b.Device == topology.RootDevice:
			return 1
		}
		return cmp.Compare(a.Device, b.Device)
	})
	return devices
}

func convertBlockDevice(mapping ec2types.LaunchTemplateBlockDeviceMapping, root string) topology.BlockDevice {
	device := topology.BlockDevice{Device: aws.ToString(mapping.DeviceName), Ephemeral: aws.ToString(mapping.VirtualName)}
	if device.Device == root {
		device.Device = topology.RootDevice
	}
	if mapping.Ebs == nil {
		return device
	}

	device.Type = string(mapping.Ebs.VolumeType)
	device.SizeGiB = int(aws.ToInt32(mapping.Ebs.VolumeSize))
	device.IOPS, device.Throughput = provisionedPerformance(mapping.Ebs.VolumeType, mapping.Ebs.Iops, mapping.Ebs.Throughput)
	device.Encrypted = aws.ToBool(mapping.Ebs.Encrypted)
	device.KMSKey = aws.ToString(mapping.Ebs.KmsKeyId)
	device.DeleteOnTermination = aws.ToBool(mapping.Ebs.DeleteOnTermination)
	return device
}

// decodeUserData decodes base64 user data. It returns the input unchanged if that is not valid base64.
func decodeUserData(encoded string) string {
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return encoded
	}
	return string(text)
}

// taggedFromTemplate are the resource types whose tags a template sets.
var taggedFromTemplate = []ec2types.ResourceType{
	ec2types.ResourceTypeInstance, ec2types.ResourceTypeVolume, ec2types.ResourceTypeNetworkInterface,
}

// specifiedTags returns the merged tags that a template version sets on instances, volumes and network interfaces.
func specifiedTags(specs []ec2types.LaunchTemplateTagSpecification) topology.Tags {
	var sets []topology.Tags
	for _, kind := range taggedFromTemplate {
		if kind == ec2types.ResourceTypeNetworkInterface && omitsInterfaces(specs) {
			continue
		}

		tags := topology.Tags{}
		for _, spec := range specs {
			if spec.ResourceType == kind {
				tags = tags.With(ec2Tags(spec.Tags))
			}
		}
		sets = append(sets, tags)
	}
	return mergeTagSets(sets...)
}

// omitsInterfaces reports whether a template version has tag specifications, but none for network interfaces.
func omitsInterfaces(specs []ec2types.LaunchTemplateTagSpecification) bool {
	return len(specs) > 0 && !slices.ContainsFunc(specs, func(s ec2types.LaunchTemplateTagSpecification) bool {
		return s.ResourceType == ec2types.ResourceTypeNetworkInterface
	})
}

// mergeTagSets merges tag sets that are supposed to be equal. If they disagree on a key, its value lists all variants, such as
// "a | (none)". That never equals the desired value, so the plan shows the inconsistency.
func mergeTagSets(sets ...topology.Tags) topology.Tags {
	keys := topology.Tags{}
	for _, set := range sets {
		maps.Copy(keys, set)
	}

	merged := topology.Tags{}
	for key := range keys {
		var values []string
		for _, set := range sets {
			value, ok := set[key]
			if !ok {
				value = "(none)"
			}
			if !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
		merged[key] = strings.Join(values, " | ")
	}
	return merged
}
