package desired

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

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

// A disk is an EBS volume as a manifest specifies it. Zero values stand for the defaults of kops and AWS, except for the size.
type disk struct {
	volumeType string
	sizeGiB    int
	iops       int
	throughput int // in MiB/s
}

const invalidSizeFormat = "%d GiB is not a valid size for a %s volume; use %d to %d"

// checkDisk reports a volume type, size, IOPS or throughput that EBS does not support.
func checkDisk(r *report, source kopsspec.Source, path string, volume disk) {
	volumeType := cmp.Or(volume.volumeType, "gp3")
	limit, known := ebsLimits[volumeType]
	if !known {
		r.errorf(source, path, "%q is not a volume type that kops supports; use gp3, gp2, io1, io2 or standard", volumeType)
		return
	}

	allowedIOPS := min(limit.maxIOPS, max(limit.iopsPerGiB*volume.sizeGiB, limit.baselineIOPS))
	allowedThroughput := min(limit.maxThroughput, max(volume.iops, limit.baselineIOPS)/iopsPerThroughput)

	switch {
	case volume.sizeGiB < limit.minGiB || volume.sizeGiB > limit.maxGiB:
		r.errorf(source, path, invalidSizeFormat, volume.sizeGiB, volumeType, limit.minGiB, limit.maxGiB)
	case limit.maxIOPS > 0 && volume.iops > allowedIOPS:
		r.errorf(source, path,
			"a %s volume of %d GiB cannot have %d IOPS; the limit is %d per GiB, and %d in total",
			volumeType, volume.sizeGiB, volume.iops, limit.iopsPerGiB, limit.maxIOPS)
	case limit.maxThroughput > 0 && volume.throughput > allowedThroughput:
		r.errorf(source, path,
			"%d MiB/s need %d IOPS, and no %s volume has more than %d MiB/s; raise the IOPS, or lower the throughput",
			volume.throughput, iopsPerThroughput*volume.throughput, volumeType, limit.maxThroughput)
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
			checkDisk(r, m.Source, memberPath(i, j, "volumeType"), disk{
				volumeType: member.VolumeType,
				sizeGiB:    cmp.Or(member.VolumeSize, defaultEtcdVolumeGiB),
				iops:       member.VolumeIOPS,
				throughput: member.VolumeThroughput,
			})
		}
	}

	for _, group := range m.groups {
		checkDisk(r, group.Source, "spec.rootVolumeType", disk{
			volumeType: group.Spec.RootVolumeType,
			sizeGiB:    cmp.Or(group.Spec.RootVolumeSize, defaultRootVolumeGiB),
			iops:       group.Spec.RootVolumeIOPS,
			throughput: group.Spec.RootVolumeThroughput,
		})
		for i, volume := range group.Spec.Volumes {
			checkAdditionalVolume(r, group.Source, itemPath("spec.volumes", i)+".type", volume)
		}
	}
}

// checkAdditionalVolume is like [checkDisk], but also accepts the HDD types, which only additional volumes may have.
func checkAdditionalVolume(r *report, source kopsspec.Source, path string, volume kopsspec.Volume) {
	if volume.Type == "st1" || volume.Type == "sc1" {
		if volume.Size < minHardDiskGiB || volume.Size > maxHardDiskGiB {
			r.errorf(source, path, invalidSizeFormat, volume.Size, volume.Type, minHardDiskGiB, maxHardDiskGiB)
		}
		return
	}

	checkDisk(r, source, path, disk{
		volumeType: volume.Type,
		sizeGiB:    volume.Size,
		iops:       volume.IOPS,
		throughput: volume.Throughput,
	})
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
