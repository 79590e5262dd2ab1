package desired

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// CheckKubernetesSupport returns a problem if spec.kubernetesVersion has a newer minor version than the given kops. kops's own check
// keeps its patch number, so kops 1.36.2 refuses only Kubernetes 1.37.2 and later, and an upgrade cannot be undone.
//
// The problem is only a warning if an API server has that minor version already, so that no other change waits for it. have and
// instances are what was observed.
func (c Cluster) CheckKubernetesSupport(kops string, have topology.Topology, instances []topology.Instance) []Problem {
	minor, isTooNew := c.isTooNewFor(kops)
	if !isTooNew {
		return nil
	}

	hasMinor := func(role topology.Role, version string) bool {
		running, isKnown := topology.MinorVersion(version)
		return role.ServesAPI() && isKnown && running >= minor
	}
	isLaunched := slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](have), func(group topology.AutoScalingGroup) bool {
		return hasMinor(group.Role, group.KubernetesVersion)
	})
	isRunning := slices.ContainsFunc(instances, func(instance topology.Instance) bool {
		return hasMinor(instance.Role, instance.KubernetesVersion)
	})

	if isLaunched || isRunning {
		message := fmt.Sprintf("the cluster already runs Kubernetes 1.%d, which kops %s does not support; %s", minor, kops, askForKops(minor))
		return []Problem{c.manifest.Source.Problem(Warning, "spec.kubernetesVersion", message)}
	}
	return []Problem{c.VersionProblem(describeUnsupported(kops, minor))}
}

// warnOfUnsupportedKubernetes is [Cluster.CheckKubernetesSupport] for when it is unknown what the cluster runs.
func (c Cluster) warnOfUnsupportedKubernetes(r *report) {
	if minor, isTooNew := c.isTooNewFor(c.RenderedBy); isTooNew {
		r.warnf(c.manifest.Source, "spec.kubernetesVersion",
			"%s; the plan is refused unless the cluster already runs that Kubernetes, or a newer kops",
			describeUnsupported(c.RenderedBy, minor))
	}
}

// isTooNewFor returns the minor version of spec.kubernetesVersion, and whether it is above that of a kops version.
func (c Cluster) isTooNewFor(kops string) (minor int, isTooNew bool) {
	minor, _ = topology.MinorVersion(c.manifest.Spec.KubernetesVersion) // versionRule rejects a malformed one
	supported, isKnown := topology.MinorVersion(kops)
	return minor, isKnown && minor > supported
}

func describeUnsupported(kops string, minor int) string {
	return fmt.Sprintf("kops %s does not support Kubernetes 1.%d; %s", kops, minor, askForKops(minor))
}

func askForKops(minor int) string {
	return fmt.Sprintf("name a release of kops 1.%d in the annotation %s", minor, annotationPrefix+kopsVersion)
}
