package upgradepath

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// maxKubeletSkew is how many minor versions a kubelet may be older than the API servers. It must never be newer. See "Version
// Skew Policy" in the Kubernetes documentation; the limit was two before 1.28.
const maxKubeletSkew = 3

// isTooOld reports whether a kubelet's version is known to be too old for API servers of the given minor version.
func isTooOld(version string, minor int) bool {
	kubeletMinor, known := topology.MinorVersion(version)
	return known && minor-kubeletMinor > maxKubeletSkew
}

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
	for _, file := range topology.Of[topology.StoreFile](path.have) {
		if isTooOld(topology.BootVersion(file.Files()), minor) {
			return true
		}
	}
	return slices.ContainsFunc(path.instances, func(instance topology.Instance) bool {
		return instance.NodePool != "" && !instance.IsGone() && isTooOld(instance.KubernetesVersion, minor)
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

// FindBlockingHolds returns a condition for each group whose held nodes keep the cluster from reaching the Kubernetes version of
// its manifests. The upgrade goes as far as the version skew policy allows.
func FindBlockingHolds(want desired.Cluster, observed actual.State) []condition.Condition {
	path, isUpgrade := newUpgradePath(want, observed)
	if !isUpgrade {
		return nil
	}
	return append(path.findHeldAPIServers(), path.findHeldKubelets(path.wanted)...)
}

// findHeldAPIServers returns a condition for each held group with an API server that lacks the wanted minor version.
func (path upgradePath) findHeldAPIServers() (blockers []condition.Condition) {
	isOlder := func(instance topology.Instance) bool {
		minor, known := topology.MinorVersion(instance.KubernetesVersion)
		return known && minor < path.wanted
	}

	for _, group := range path.heldGroups() {
		if group.Role.ServesAPI() && slices.ContainsFunc(path.activeInstances(group.Ref()), isOlder) {
			blockers = append(blockers, path.describeHold(group))
		}
	}
	return blockers
}

// findHeldKubelets returns a condition for each held group with a worker that may be too old for API servers of a minor version.
func (path upgradePath) findHeldKubelets(minor int) (blockers []condition.Condition) {
	isKnownToLag := func(instance topology.Instance) bool { return isTooOld(instance.KubernetesVersion, minor) }

	for _, group := range path.heldGroups() {
		if group.Role != topology.Worker || !path.groupLags(group.Ref(), minor) {
			continue
		}

		if slices.ContainsFunc(path.activeInstances(group.Ref()), isKnownToLag) {
			blockers = append(blockers, path.describeHold(group))
		} else {
			blockers = append(blockers, path.describeUnknownHold(group))
		}
	}
	return blockers
}

func (path upgradePath) heldGroups() []topology.AutoScalingGroup {
	groups := slices.Clone(topology.Of[topology.AutoScalingGroup](path.have))
	return slices.DeleteFunc(groups, func(g topology.AutoScalingGroup) bool { return !path.want.Rolling[g.Ref()].Held })
}

func (path upgradePath) describeHold(group topology.AutoScalingGroup) condition.Condition {
	name := cmp.Or(group.Tags[topology.TagGroup], group.Name)
	return condition.Of(condition.HeldNodesTooOld, "group", name, "version", withV(path.want.KubernetesVersion)).WithSubject(group.Ref())
}

func (path upgradePath) describeUnknownHold(group topology.AutoScalingGroup) condition.Condition {
	name := cmp.Or(group.Tags[topology.TagGroup], group.Name)
	return condition.Of(condition.HeldNodesUnknown, "group", name, "version", withV(path.want.KubernetesVersion)).WithSubject(group.Ref())
}
