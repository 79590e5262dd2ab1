package diff

import "github.com/quorate/quorate/internal/topology"

// volumeGrownReason tells the user why an instance is replaced whose etcd volumes are enlarged after it has mounted them.
const volumeGrownReason = "launched with smaller etcd volumes"

// grownVolumes returns the etcd volumes that are, or will be, larger than the file systems that the instance has mounted from
// them. Only a resize by Quorate counts, which records the mounted size in the instance's tag [topology.TagMountedSize].
func (p Policy) grownVolumes(instance topology.Instance) []topology.Volume {
	if instance.Role != topology.ControlPlane {
		return nil
	}

	var grown []topology.Volume
	for _, want := range topology.EtcdVolumes(p.want) {
		have, exists := topology.Find[topology.Volume](p.have, want.Ref())
		if !exists || have.Zone != instance.Zone {
			continue
		}

		mounted, tagged := instance.MountedGiB[want.EtcdCluster+"/"+want.Member]
		willGrow := want.SizeGiB > have.SizeGiB
		hasGrown := tagged && have.SizeGiB > mounted
		if willGrow || hasGrown {
			grown = append(grown, want)
		}
	}
	return grown
}
