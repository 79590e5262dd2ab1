package desired

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/topology"
)

// upgradeStepVersions names the versions to go through, such as "1.32.9,1.33.5".
const upgradeStepVersions = "upgrade-steps"

// upgradeSteps are the versions of the annotation below the wanted minor version.
func (m manifest) upgradeSteps() map[int]string {
	upgradeSteps, _ := parseUpgradeSteps(m.Metadata.Annotations[annotationPrefix+upgradeStepVersions])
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

// Channel is spec.channel as the manifest writes it; empty for kops's default.
func (c Cluster) Channel() string {
	name, _ := c.manifest.Raw["channel"].(string)
	return name
}

// VersionProblem is an error at the cluster's spec.kubernetesVersion.
func (c Cluster) VersionProblem(message string) Problem {
	return c.manifest.Source.Problem(Error, "spec.kubernetesVersion", message)
}
