package diff

import (
	"github.com/quorate/quorate/topology"
)

// whyGrown is the reason of an instance with [Policy.grownVolumes].
const whyGrown = "launched with smaller etcd volumes"

// grownVolumes are the etcd volumes that are, or will be, larger than the file systems that an instance has on them.
// Only growth by Quorate counts: it leaves [topology.TagMountedSize] on the instance.
func (p Policy) grownVolumes(m topology.Instance) (grown []topology.Volume) {
	if m.Role != topology.ControlPlane {
		return nil
	}
	for _, want := range topology.EtcdVolumes(p.want) {
		have, exists := topology.Find[topology.Volume](p.have, want.Ref())
		mounted, tagged := m.MountedGiB[want.EtcdCluster+"/"+want.Member]
		if exists && have.Zone == m.Zone && (want.SizeGiB > have.SizeGiB || tagged && have.SizeGiB > mounted) {
			grown = append(grown, want)
		}
	}
	return grown
}
