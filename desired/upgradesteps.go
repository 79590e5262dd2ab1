package desired

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/topology"
)

// upgradeStepVersions is the annotation with the intermediate versions of a Kubernetes upgrade across several minor versions,
// such as "1.32.9,1.33.5".
const upgradeStepVersions = "upgrade-steps"

// upgradeSteps returns the versions in quorate.dev/upgrade-steps, by minor version. It keeps only those below the minor version
// of spec.kubernetesVersion.
func (m manifest) upgradeSteps() map[int]string {
	upgradeSteps, _ := parseUpgradeSteps(m.Metadata.Annotations[annotationPrefix+upgradeStepVersions])
	wanted, _ := topology.MinorVersion(m.Spec.KubernetesVersion)
	maps.DeleteFunc(upgradeSteps, func(minor int, _ string) bool { return minor >= wanted })
	return upgradeSteps
}

func validateUpgradeSteps(m manifest, value string) string {
	upgradeSteps, problem := parseUpgradeSteps(value)
	targetMinor, known := topology.MinorVersion(m.Spec.KubernetesVersion)
	for _, minor := range slices.Sorted(maps.Keys(upgradeSteps)) {
		if known && minor >= targetMinor {
			return fmt.Sprintf("%s is not on the way to %s; write versions of older minor versions only",
				upgradeSteps[minor], m.Spec.KubernetesVersion)
		}
	}
	return problem
}

// parseUpgradeSteps parses a comma-separated list of versions into a map by minor version. At the first invalid or duplicate
// entry it stops, and returns the earlier entries with a message.
func parseUpgradeSteps(value string) (upgradeSteps map[int]string, problem string) {
	upgradeSteps = map[int]string{}
	for text := range strings.SplitSeq(value, ",") {
		text = strings.TrimSpace(text)
		minor, ok := topology.MinorVersion(text)
		if !ok || !kubernetesVersionSyntax.MatchString(text) {
			return upgradeSteps, strconv.Quote(text) + ` is not a Kubernetes version; write such as "1.32.9,1.33.5"`
		}
		if other, isDuplicate := upgradeSteps[minor]; isDuplicate {
			return upgradeSteps, fmt.Sprintf("%s and %s are of one minor version, and an upgrade step has one; remove one of them", other, text)
		}
		upgradeSteps[minor] = text
	}
	return upgradeSteps, ""
}

// WithKubernetesVersion returns a copy of the cluster with another Kubernetes version. Its desired AWS resources (Topology) only
// change once kops has run on it again. If the version is malformed, WithKubernetesVersion returns problems and the cluster must
// not be used.
func (c Cluster) WithKubernetesVersion(version string) (Cluster, []Problem) {
	m := c.manifest
	m.Spec.KubernetesVersion = version
	var r report
	versionRule(m, &r)
	c.KubernetesVersion = version
	return c, r.problems
}

// Channel returns spec.channel, or "" if the manifest uses kops's default.
func (c Cluster) Channel() string {
	name, _ := c.manifest.Raw["channel"].(string)
	return name
}

// VersionProblem returns an error at the cluster's spec.kubernetesVersion.
func (c Cluster) VersionProblem(message string) Problem {
	return c.manifest.Source.Problem(Error, "spec.kubernetesVersion", message)
}
