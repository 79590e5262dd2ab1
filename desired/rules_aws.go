package desired

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// arnParts are the parts of arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE that the rules check.
type arnParts struct{ partition, service, region, resource string }

// splitARN returns the parts of an ARN. For any other text they are empty, and match no [arnType].
func splitARN(text string) arnParts {
	const partCount = 6

	parts := strings.SplitN(text, ":", partCount)
	if len(parts) != partCount || parts[0] != "arn" {
		return arnParts{}
	}
	return arnParts{partition: parts[1], service: parts[2], region: parts[3], resource: parts[5]}
}

// An arnType describes the ARNs of one type of AWS resource.
type arnType struct {
	description    string
	service        string
	resourcePrefix string // the start of the ARN's resource part
	regional       bool   // false for a global service, whose ARNs have no region
}

var (
	acmCertificate = arnType{description: "ACM certificate", service: "acm", resourcePrefix: "certificate/", regional: true}
	iamCertificate = arnType{description: "IAM certificate", service: "iam", resourcePrefix: "server-certificate/"}
	kmsKey         = arnType{description: "KMS key", service: "kms", resourcePrefix: "key/", regional: true}
	kmsAlias       = arnType{description: "KMS alias", service: "kms", resourcePrefix: "alias/", regional: true}
	targetGroup    = arnType{description: "target group", service: "elasticloadbalancing", resourcePrefix: "targetgroup/", regional: true}
	iamPolicy      = arnType{description: "IAM policy", service: "iam", resourcePrefix: "policy/"}
	iamProfile     = arnType{description: "instance profile", service: "iam", resourcePrefix: "instance-profile/"}
)

// example returns a sample ARN of this type in the cluster's partition and region, for error messages.
func (a arnType) example(m manifest) string {
	region := ""
	if a.regional {
		region = m.region
	}
	return fmt.Sprintf("arn:%s:%s:%s:ACCOUNT:%s…", m.partition(), a.service, region, a.resourcePrefix)
}

// matches reports whether an ARN names a resource of this type.
func (a arnType) matches(arn arnParts) bool {
	if arn.service != a.service {
		return false
	}
	name, hasPrefix := strings.CutPrefix(arn.resource, a.resourcePrefix)
	return hasPrefix && name != ""
}

// checkARN reports a value that is not an ARN of one of the given types, or that the cluster cannot use. No resource can be
// used across partitions, and a regional resource only in its own region. An empty value is accepted.
func checkARN(r *report, m manifest, source kopsspec.Source, path, text string, types ...arnType) {
	if text == "" {
		return
	}

	arn := splitARN(text)
	i := slices.IndexFunc(types, func(a arnType) bool { return a.matches(arn) })
	if i < 0 {
		r.errorf(source, path, "%q is not a valid %s ARN; write one such as %s", text, types[0].description, types[0].example(m))
		return
	}

	if m.partition() == topology.TestPartition {
		return // the cluster's region is made up, so there is nothing to compare with
	}

	matched := types[i]
	isInOtherRegion := matched.regional && arn.region != m.region
	if arn.partition == m.partition() && !isInOtherRegion {
		return
	}

	place := arn.partition
	if arn.region != "" {
		place = arn.region + " of " + arn.partition
	}
	r.errorf(source, path, "the %s is in %s, and cannot be reached from %s of %s, where the cluster is; write one such as %s",
		matched.description, place, m.region, m.partition(), matched.example(m))
}

// arnRule checks the ARNs of certificates, IAM policies, instance profiles and target groups.
func arnRule(m manifest, r *report) {
	if lb := m.Spec.API.LoadBalancer; lb != nil {
		checkARN(r, m, m.Source, "spec.api.loadBalancer.sslCertificate", lb.SSLCertificate, acmCertificate, iamCertificate)
	}
	checkARN(r, m, m.Source, "spec.iam.permissionsBoundary", m.Spec.IAM.PermissionsBoundary, iamPolicy)

	policies := map[string][]string{}
	for role, arns := range m.Spec.ExternalPolicies {
		policies[kopsspec.JoinYAMLPath("spec.externalPolicies", role)] = arns
	}
	for i, permission := range m.Spec.IAM.ServiceAccountExternalPermissions {
		policies[itemPath("spec.iam.serviceAccountExternalPermissions", i)+".aws.policyARNs"] = permission.AWS.PolicyARNs
	}
	for path, arns := range policies {
		for i, arn := range arns {
			checkARN(r, m, m.Source, itemPath(path, i), arn, iamPolicy)
		}
	}

	for _, group := range m.groups {
		checkARN(r, m, group.Source, "spec.iam.profile", group.Spec.IAM.Profile, iamProfile)
		for i, lb := range group.Spec.ExternalLoadBalancers {
			checkARN(r, m, group.Source, itemPath("spec.externalLoadBalancers", i)+".targetGroupArn", lb.TargetGroupARN, targetGroup)
		}
	}
}

// kmsKeyID matches a bare KMS key ID, which AWS resolves in the cluster's region. IDs of multi-Region keys start with mrk-.
var kmsKeyID = regexp.MustCompile(`^(mrk-[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$`)

// kmsKeyRule checks the KMS keys of volumes. EC2 accepts a volume with a key that does not exist, and deletes it later.
func kmsKeyRule(m manifest, r *report) {
	check := func(source kopsspec.Source, path, key string) {
		if !kmsKeyID.MatchString(key) && !strings.HasPrefix(key, "alias/") {
			checkARN(r, m, source, path, key, kmsKey, kmsAlias)
		}
	}

	for i, etcd := range m.Spec.EtcdClusters {
		for j, member := range etcd.Members {
			check(m.Source, memberPath(i, j, "kmsKeyId"), member.KMSKeyID)
			if member.KMSKeyID != "" && !member.EncryptedVolume {
				r.errorf(m.Source, memberPath(i, j, "kmsKeyId"), "the key is used only on an encrypted volume; set encryptedVolume: true")
			}
		}
	}

	for _, group := range m.groups {
		check(group.Source, "spec.rootVolumeEncryptionKey", group.Spec.RootVolumeEncryptionKey)
		for i, volume := range group.Spec.Volumes {
			check(group.Source, itemPath("spec.volumes", i)+".key", volume.Key)
		}
	}
}

// ebsLimits are AWS's limits by volume type (Amazon EBS User Guide, "Amazon EBS volume types", as of September 2025). A limit
// is zero if the type has no such setting. Some regions have lower limits, which only show when the volume is created.
// baselineIOPS is what a volume gets regardless of its size.
var ebsLimits = map[string]struct {
	minGiB, maxGiB                    int
	baselineIOPS, maxIOPS, iopsPerGiB int
	maxThroughput                     int
}{
	"gp2":      {minGiB: 1, maxGiB: 16384},
	"gp3":      {minGiB: 1, maxGiB: 65536, baselineIOPS: 3000, maxIOPS: 80000, iopsPerGiB: 500, maxThroughput: 2000},
	"io1":      {minGiB: 4, maxGiB: 16384, maxIOPS: 64000, iopsPerGiB: 50},
	"io2":      {minGiB: 4, maxGiB: 65536, maxIOPS: 256000, iopsPerGiB: 1000},
	"standard": {minGiB: 1, maxGiB: 1024},
}

// The size limits of st1 and sc1 volumes.
const (
	minHardDiskGiB = 125
	maxHardDiskGiB = 16384
)

// iopsPerThroughput is how many IOPS a gp3 volume needs for each MiB/s.
const iopsPerThroughput = 4

const invalidSizeFormat = "%d GiB is not a valid size for a %s volume; use %d to %d"

// diskPaths are the YAML paths of the settings of one volume.
type diskPaths struct{ volumeType, size, iops, throughput string }

// prefixedDiskPaths returns the paths of a volume whose fields share a prefix, such as spec.rootVolume.
func prefixedDiskPaths(prefix string) diskPaths {
	return diskPaths{volumeType: prefix + "Type", size: prefix + "Size", iops: prefix + "Iops", throughput: prefix + "Throughput"}
}

// checkDisk reports a volume type, size, IOPS or throughput that EBS does not support. Zero values stand for the defaults of
// kops and AWS, except for the size.
func checkDisk(r *report, source kopsspec.Source, paths diskPaths, volume kopsspec.Volume) {
	volumeType := cmp.Or(volume.Type, "gp3")
	limit, known := ebsLimits[volumeType]
	if !known {
		r.errorf(source, paths.volumeType, "%q is not a volume type that kops supports; use gp3, gp2, io1, io2 or standard", volumeType)
		return
	}

	allowedIOPS := min(limit.maxIOPS, max(limit.iopsPerGiB*volume.Size, limit.baselineIOPS))
	allowedThroughput := min(limit.maxThroughput, max(volume.IOPS, limit.baselineIOPS)/iopsPerThroughput)

	switch {
	case volume.Size < limit.minGiB || volume.Size > limit.maxGiB:
		r.errorf(source, paths.size, invalidSizeFormat, volume.Size, volumeType, limit.minGiB, limit.maxGiB)
	case limit.maxIOPS > 0 && volume.IOPS > allowedIOPS:
		r.errorf(source, paths.iops,
			"a %s volume of %d GiB cannot have %d IOPS; the limit is %d per GiB, and %d in total",
			volumeType, volume.Size, volume.IOPS, limit.iopsPerGiB, limit.maxIOPS)
	case limit.maxThroughput > 0 && volume.Throughput > allowedThroughput:
		r.errorf(source, paths.throughput,
			"%d MiB/s need %d IOPS, and no %s volume has more than %d MiB/s; raise the IOPS, or lower the throughput",
			volume.Throughput, iopsPerThroughput*volume.Throughput, volumeType, limit.maxThroughput)
	}
}

// kops's default sizes of etcd volumes and root volumes.
const (
	defaultEtcdVolumeGiB = 20
	defaultRootVolumeGiB = 64
)

// diskRule checks etcd volumes, root volumes and additional volumes against the limits of EBS.
func diskRule(m manifest, r *report) {
	for i, etcd := range m.Spec.EtcdClusters {
		for j, member := range etcd.Members {
			checkDisk(r, m.Source, prefixedDiskPaths(memberPath(i, j, "volume")), kopsspec.Volume{
				Type:       member.VolumeType,
				Size:       cmp.Or(member.VolumeSize, defaultEtcdVolumeGiB),
				IOPS:       member.VolumeIOPS,
				Throughput: member.VolumeThroughput,
			})
		}
	}

	for _, group := range m.groups {
		checkDisk(r, group.Source, prefixedDiskPaths("spec.rootVolume"), kopsspec.Volume{
			Type:       group.Spec.RootVolumeType,
			Size:       cmp.Or(group.Spec.RootVolumeSize, defaultRootVolumeGiB),
			IOPS:       group.Spec.RootVolumeIOPS,
			Throughput: group.Spec.RootVolumeThroughput,
		})
		for i, volume := range group.Spec.Volumes {
			item := itemPath("spec.volumes", i)
			paths := diskPaths{volumeType: item + ".type", size: item + ".size", iops: item + ".iops", throughput: item + ".throughput"}
			checkAdditionalVolume(r, group.Source, paths, volume)
		}
	}
}

// checkAdditionalVolume is like [checkDisk], but also accepts the HDD types, which only additional volumes may have.
func checkAdditionalVolume(r *report, source kopsspec.Source, paths diskPaths, volume kopsspec.Volume) {
	if volume.Type == "st1" || volume.Type == "sc1" {
		if volume.Size < minHardDiskGiB || volume.Size > maxHardDiskGiB {
			r.errorf(source, paths.size, invalidSizeFormat, volume.Size, volume.Type, minHardDiskGiB, maxHardDiskGiB)
		}
		return
	}

	checkDisk(r, source, paths, volume)
}

// deviceName matches the device names that EC2 accepts for an additional volume (Amazon EC2 User Guide, "Device names for
// volumes"). The API reference of BlockDeviceMapping also allows them without /dev/.
var deviceName = regexp.MustCompile(`^(/dev/)?(sd[a-z]([1-9]|1[0-5])?|xvd[a-z][a-z]?|hd[a-z]([1-9]|1[0-5])?)$`)

// rootDevices are the device names that AMIs use for the root volume.
var rootDevices = []string{"/dev/xvda", "/dev/sda", "/dev/sda1"}

// deviceRule checks that each additional volume has a valid device name that is not already in use.
func deviceRule(m manifest, r *report) {
	for _, group := range m.groups {
		taken := slices.Clone(rootDevices)
		for i, volume := range group.Spec.Volumes {
			device := "/dev/" + strings.TrimPrefix(volume.Device, "/dev/")
			path := itemPath("spec.volumes", i) + ".device"
			switch {
			case !deviceName.MatchString(volume.Device):
				r.errorf(group.Source, path,
					"%q is not a valid device name for an EBS volume; write one such as /dev/xvdd or /dev/sdf",
					volume.Device)
			case slices.Contains(taken, device):
				r.errorf(group.Source, path, "%s is already used by the root volume or another volume; choose another device", volume.Device)
			}
			taken = append(taken, device)
		}
	}
}

// maxPriceRule checks the spot price, which EC2 only rejects when it launches an instance.
func maxPriceRule(m manifest, r *report) {
	for _, group := range m.groups {
		if group.Spec.MaxPrice == "" || group.UsesKarpenter() {
			continue
		}
		price, err := strconv.ParseFloat(group.Spec.MaxPrice, 64)
		if isPrice := err == nil && price > 0; !isPrice {
			r.errorf(group.Source, "spec.maxPrice", `%q is not a price; write US dollars per hour, such as "0.10"`, group.Spec.MaxPrice)
		}
	}
}

// minSizeRule rejects a negative size, towards which Quorate would drain nodes before AWS sees it.
func minSizeRule(m manifest, r *report) {
	for _, g := range m.groups {
		if minSize := intOrDefault(g.Spec.MinSize, 0); minSize < 0 {
			r.errorf(g.Source, "spec.minSize", "group %s has minSize %d; use 0 or more", g.Name(), minSize)
		}
	}
}
