package desired

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
)

// upgradeStepVersions is the annotation with the intermediate versions of a Kubernetes upgrade across several minor versions,
// such as "1.32.9,1.33.5".
const upgradeStepVersions = "upgrade-steps"

// upgradeSteps returns the versions in quorate.dev/upgrade-steps, by minor version. It keeps only those below the minor version
// of spec.kubernetesVersion.
func (m manifest) upgradeSteps() map[int]string {
	// annotationRule and versionRule reject invalid values.
	steps, _ := parseUpgradeSteps(m.annotationValue(upgradeStepVersions))
	wanted, _ := topology.MinorVersion(m.Spec.KubernetesVersion)
	maps.DeleteFunc(steps, func(minor int, _ string) bool { return minor >= wanted })
	return steps
}

func validateUpgradeSteps(m manifest, value string) string {
	steps, problem := parseUpgradeSteps(value)
	targetMinor, known := topology.MinorVersion(m.Spec.KubernetesVersion)
	for _, minor := range slices.Sorted(maps.Keys(steps)) {
		if known && minor >= targetMinor {
			return fmt.Sprintf("%s is not an intermediate version of an upgrade to %s; list only older minor versions",
				steps[minor], m.Spec.KubernetesVersion)
		}
	}
	return problem
}

// parseUpgradeSteps parses a comma-separated list of versions into a map by minor version. At the first invalid or duplicate
// entry it stops, and returns the earlier entries with a message.
func parseUpgradeSteps(value string) (steps map[int]string, problem string) {
	steps = map[int]string{}
	for text := range strings.SplitSeq(value, ",") {
		text = strings.TrimSpace(text)
		minor, ok := topology.MinorVersion(text)
		if !ok || !kubernetesVersionSyntax.MatchString(text) {
			return steps, strconv.Quote(text) + ` is not a Kubernetes version; write a list such as "1.32.9,1.33.5"`
		}
		if other, isDuplicate := steps[minor]; isDuplicate {
			return steps, fmt.Sprintf("%s and %s have the same minor version; remove one of them", other, text)
		}
		steps[minor] = text
	}
	return steps, ""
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

// ChooseKopsVersion returns the kops version to run, given the one that last wrote the state store. That is the newer of stored
// and quorate.dev/kops-version, because kops cannot downgrade; it is empty if both are. The error is a
// [*kopsbin.UnsupportedError] if the version is untested and the manifest does not name it.
func (c Cluster) ChooseKopsVersion(stored string) (string, error) {
	version := rendering.NewerVersion(strings.TrimSpace(stored), c.Policy.KopsVersion)
	if kopsbin.IsUntested(version) && version != c.Policy.KopsVersion {
		return "", &kopsbin.UnsupportedError{Version: version}
	}
	return version, nil
}

const kopsVersion = "kops-version"

var kopsVersionSyntax = regexp.MustCompile(`^1\.\d+\.\d+$`)

func validateKopsVersion(_ manifest, value string) string {
	if kopsVersionSyntax.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is not a kops version; write one such as 1.36.2"
}
