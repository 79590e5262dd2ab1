package disruption

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// IsIrreversible reports whether a change cannot be undone: it moves control-plane nodes or API servers to a newer minor
// version of Kubernetes, or etcd to another version. The older software cannot read what the newer one has stored.
func IsIrreversible(change diff.Change) bool {
	if change.Effect == diff.Forbid {
		return false
	}

	want, _ := change.Want.(topology.AutoScalingGroup)
	if want.Role != topology.ControlPlane && want.Role != topology.APIServer {
		return ChangesEtcdVersion(change)
	}

	// An unknown target gives zero, so no version is older, and the change does not count as an upgrade.
	targetMinor, _ := topology.MinorVersion(want.KubernetesVersion)
	isOlder := func(version string) bool {
		minor, known := topology.MinorVersion(version)
		return known && minor < targetMinor
	}

	// The group may have its new template already, and still run old instances.
	have, _ := change.Have.(topology.AutoScalingGroup)
	runsOlder := slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool { return isOlder(old.KubernetesVersion) })
	return isOlder(have.KubernetesVersion) || runsOlder
}
