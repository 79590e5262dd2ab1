package desired

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/topology"
)

// newestPatches are the newest patch versions of Kubernetes by minor version: what the Go module proxy listed
// for k8s.io/kubernetes on 2026-11-21. A control plane that goes up several minor versions stays on one of
// these only until all its instances have it; quorate.dev/upgrade-steps names others.
var newestPatches = map[int]string{
	32: "1.32.13",
	33: "1.33.13",
	34: "1.34.4",
	35: "1.35.4",
	36: "1.36.3",
}

// upgradeStepVersions names the versions to go through, such as "1.32.9,1.33.5".
const upgradeStepVersions = "upgrade-steps"

// upgradeSteps are the versions below the wanted minor version.
func (m manifest) upgradeSteps() map[int]string {
	upgradeSteps := maps.Clone(newestPatches)
	written, _ := parseUpgradeSteps(m.Metadata.Annotations[annotationPrefix+upgradeStepVersions])
	maps.Copy(upgradeSteps, written)
	wanted, _ := topology.Minor(m.Spec.KubernetesVersion)
	maps.DeleteFunc(upgradeSteps, func(minor int, _ string) bool { return minor >= wanted })
	return upgradeSteps
}

func isUpgradeSteps(m manifest, value string) string {
	upgradeSteps, complaint := parseUpgradeSteps(value)
	wanted, known := topology.Minor(m.Spec.KubernetesVersion)
	for _, minor := range slices.Sorted(maps.Keys(upgradeSteps)) {
		if known && minor >= wanted {
			return fmt.Sprintf("%s is not on the way to %s; write versions of older minor versions only", upgradeSteps[minor], m.Spec.KubernetesVersion)
		}
	}
	return complaint
}

// parseUpgradeSteps reads versions by their minor version, up to the first that is wrong.
func parseUpgradeSteps(value string) (upgradeSteps map[int]string, complaint string) {
	upgradeSteps = map[int]string{}
	for text := range strings.SplitSeq(value, ",") {
		text = strings.TrimSpace(text)
		minor, ok := topology.Minor(text)
		if !ok || !version.MatchString(text) {
			return upgradeSteps, strconv.Quote(text) + ` is not a Kubernetes version; write such as "1.32.9,1.33.5"`
		}
		if other, twice := upgradeSteps[minor]; twice {
			return upgradeSteps, fmt.Sprintf("%s and %s are of one minor version, and an upgrade step has one; remove one of them", other, text)
		}
		upgradeSteps[minor] = text
	}
	return upgradeSteps, ""
}

// At is the cluster as the same manifests would want it with another Kubernetes version, once kops is asked again. If that
// version has problems there is no such cluster.
func (c Cluster) At(version string) (Cluster, []Problem) {
	m := c.manifest
	m.Spec.KubernetesVersion = version
	var r report
	versionRule(m, &r)
	c.KubernetesVersion = version
	return c, r.problems
}
