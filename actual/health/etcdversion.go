package health

import (
	"slices"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// checkEtcdVersion adds a finding for each etcd cluster that etcd-manager has failed to upgrade.
//
// A newer version than the wanted one is normal: kops installs only the latest patch release, under the names of all earlier ones.
func (a *assessment) checkEtcdVersion() {
	for _, etcd := range a.Etcd {
		if !isOlderVersion(etcd.OldestVersion, a.EtcdVersion) {
			continue
		}

		finding := condition.Of(condition.EtcdOutdated, "etcd", etcd.Name, "running", etcd.OldestVersion, "wanted", a.EtcdVersion)
		finding = finding.WithSubject(subject(etcd.Name))
		if a.wasReported(finding) || a.isEtcdUpgradeOverdue() {
			a.addFinding(Degraded, finding)
		}
	}
}

// isEtcdUpgradeOverdue reports whether every control-plane node has been replaced since the version changed, and has had its time
// to become ready. Until then the rollout says what it waits for.
func (a *assessment) isEtcdUpgradeOverdue() bool {
	awaitsReplacement := func(instance topology.Instance) bool { return instance.EtcdVersions != "" && !instance.IsGone() }
	isStarting := func(node nodeEvidence) bool {
		return node.Instance == "" || a.At.Sub(node.Launched) < a.recoveryLimit(node.Group)
	}
	return !slices.ContainsFunc(a.Instances, awaitsReplacement) && !slices.ContainsFunc(a.ControlPlane, isStarting)
}

// isOlderVersion compares two versions such as 3.6.12. It returns false if either is unknown.
func isOlderVersion(version, than string) bool {
	return semver.IsValid("v"+version) && semver.Compare("v"+version, "v"+than) < 0
}

// findOldestVersion returns the oldest of the versions, or "" if there are none.
func findOldestVersion(versions []string) (oldest string) {
	for _, version := range versions {
		if oldest == "" || isOlderVersion(version, oldest) {
			oldest = version
		}
	}
	return oldest
}
