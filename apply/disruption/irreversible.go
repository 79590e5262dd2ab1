package disruption

import (
	"encoding/json"
	"slices"
	"strings"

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
	return isOlder(have.KubernetesVersion) || slices.ContainsFunc(c.Old, func(instance diff.OldInstance) bool { return isOlder(instance.KubernetesVersion) })
}

// EtcdVersions returns the etcd versions that the state store tells etcd-manager to run, separated by commas, such as
// "3.6.5,3.6.5". There is one for each etcd cluster, ordered by path.
func EtcdVersions(t topology.Topology) string {
	var versions []string
	for _, f := range topology.Of[topology.StoreFile](t) {
		var spec struct{ EtcdVersion string }
		if strings.HasSuffix(f.Path, "/control/etcd-cluster-spec") && json.Unmarshal([]byte(f.Content), &spec) == nil {
			versions = append(versions, spec.EtcdVersion)
		}
	}
	return strings.Join(versions, ",")
}
