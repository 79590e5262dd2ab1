package health

import (
	"slices"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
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

// MayBeUpgrading reports whether the members of an etcd cluster run different versions, and etcd-manager may restart one of them.
//
// A node of a newer kops runs the new patch release as soon as it boots. etcd-manager still restarts its member to record that
// version, but only once the leading etcd-manager has the release too (verifyEtcdVersion in its pkg/controller).
func (cp ControlPlane) MayBeUpgrading(report etcdstatus.Report) bool {
	if len(report.Versions) < 2 {
		return false
	}

	// An old node may well have the next minor version.
	isOtherMinor := func(version string) bool {
		return semver.MajorMinor("v"+version) != semver.MajorMinor("v"+cp.WantedEtcdVersion)
	}
	if slices.ContainsFunc(report.Versions, isOtherMinor) {
		return true
	}

	// A member that is not healthy may be restarting, and leaves it open which etcd-manager leads.
	if slices.ContainsFunc(report.Members, func(m topology.EtcdMember) bool { return m.Health != topology.MemberHealthy }) {
		return true
	}

	leader := report.ManagerLeader()
	running := report.MemberVersions[leader]
	if running != findOldestVersion(report.Versions) {
		return true
	}

	// The leader is on an old node. It acts only if the wanted version has changed to one that the node has.
	node := cp.Node(cp.GroupOf(report.Name, leader))
	hasChanged := cp.AWS.Instances[node.Instance].EtcdVersions != ""
	return hasChanged && !isOlderVersion(running, cp.WantedEtcdVersion)
}

// LeadsEtcdManager reports whether the node hosts the [etcdstatus.Report.ManagerLeader] of an etcd cluster.
func (cp ControlPlane) LeadsEtcdManager(node Node) bool {
	return slices.ContainsFunc(cp.Etcd, func(r etcdstatus.Report) bool { return node.HostsMember(r.Name, r.ManagerLeader()) })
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
