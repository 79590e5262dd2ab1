package upgradepath

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// maxKubeletSkew is how many minor versions a kubelet may be older than the API servers. It must never be newer. See "Version
// Skew Policy" in the Kubernetes documentation; the limit was two before 1.28.
const maxKubeletSkew = 3

// anyKubeletLags reports whether any kubelet would be too old for API servers of the given minor version.
func (path upgradePath) anyKubeletLags(minor int) bool {
	if path.karpenterLags(minor) {
		return true
	}
	return slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](path.have), func(group topology.AutoScalingGroup) bool {
		return group.Role == topology.Worker && path.groupLags(group.Ref(), minor)
	})
}

// karpenterLags reports whether Karpenter's nodes, or those that it would launch now, would be too old for API servers of the
// given minor version. Without access to Kubernetes, the nodes are assumed to run the version in the state store.
func (path upgradePath) karpenterLags(minor int) bool {
	isTooOld := func(version string) bool {
		kubeletMinor, known := topology.MinorVersion(version)
		return known && minor-kubeletMinor > maxKubeletSkew
	}

	for _, file := range topology.Of[topology.StoreFile](path.have) {
		if isTooOld(topology.BootVersion(file.Files())) {
			return true
		}
	}
	return slices.ContainsFunc(path.instances, func(instance topology.Instance) bool {
		return instance.NodePool != "" && !instance.IsGone() && isTooOld(instance.KubernetesVersion)
	})
}

// groupLags reports whether an instance of the group is too old for API servers of the given minor version. An instance of
// unknown version counts as too old.
func (path upgradePath) groupLags(group topology.Ref, minor int) bool {
	return slices.ContainsFunc(path.activeInstances(group), func(instance topology.Instance) bool {
		kubeletMinor, _ := topology.MinorVersion(instance.KubernetesVersion)
		return minor-kubeletMinor > maxKubeletSkew
	})
}
