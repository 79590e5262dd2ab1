package disruption

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// IsIrreversible reports whether a change cannot be undone: it moves control-plane nodes or API servers to a newer minor
// version of Kubernetes, or etcd to another version. The older software cannot read what the newer one has stored.
func IsIrreversible(c diff.Change) bool {
	if c.Effect == diff.Forbid {
		return false
	}

	want, _ := c.Want.(topology.AutoScalingGroup)
	if want.Role != topology.ControlPlane && want.Role != topology.APIServer {
		return ChangesEtcdVersion(c)
	}

	targetMinor, _ := topology.MinorVersion(want.KubernetesVersion)
	isOlder := func(version string) bool {
		minor, known := topology.MinorVersion(version)
		return known && minor < targetMinor
	}
	have, _ := c.Have.(topology.AutoScalingGroup)
	return isOlder(have.KubernetesVersion) ||
		slices.ContainsFunc(c.Old, func(instance diff.OldInstance) bool { return isOlder(instance.KubernetesVersion) })
}
