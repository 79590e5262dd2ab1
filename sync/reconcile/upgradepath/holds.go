package upgradepath

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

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
	isKnownToLag := func(instance topology.Instance) bool {
		kubeletMinor, known := topology.MinorVersion(instance.KubernetesVersion)
		return known && minor-kubeletMinor > maxKubeletSkew
	}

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
