package restore

import (
	"regexp"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// firstManagerWithEtcdutl is the first release of etcd-manager that restores etcd 3.6 with etcdutl.
	firstManagerWithEtcdutl = "v3.0.20260512"
	// etcdForRestore is the path of the etcd that reads any 3.6 backup, in etcd-manager releases from that one up to
	// v3.0.20260707. kops installs it since 1.34.3 and 1.35.1.
	etcdForRestore = "/opt/etcd-v3.6.11"
)

var managerRelease = regexp.MustCompile(`etcd-manager[a-z-]*:(v3\.0\.\d{8})`)

// CheckEtcdutl refuses an etcd 3.6 restore if etcd-manager cannot use etcdutl. etcdctl 3.6 cannot restore a snapshot, so
// etcd-manager would retry forever.
func CheckEtcdutl(want topology.Topology, backup Backup) condition.Condition {
	if semver.MajorMinor("v"+backup.EtcdVersion) != "v3.6" {
		return condition.Condition{}
	}

	for _, group := range topology.ControlPlaneGroups(want) {
		for _, file := range group.BootFiles {
			if !strings.HasPrefix(file.Path, "manifests/etcd/"+backup.Etcd+"-") {
				continue
			}
			if why, fix := findEtcdutlProblem(file.Content); why != "" {
				return condition.Of(condition.RestoreImpossible, "version", backup.EtcdVersion, "why", why, "fix", fix)
			}
		}
	}
	return condition.Condition{}
}

// findEtcdutlProblem checks whether etcd-manager's pod manifest supports an etcd 3.6 restore. If not, it returns why, and the
// setting to change.
func findEtcdutlProblem(manifest string) (why, fix string) {
	release := managerRelease.FindStringSubmatch(manifest)
	switch {
	case !strings.Contains(manifest, etcdForRestore):
		return "their kops is too old", "quorate.dev/kops-version to 1.34.3, 1.35.1 or later"
	case release != nil && release[1] < firstManagerWithEtcdutl:
		return "etcd-manager " + release[1] + " is too old", "etcdClusters[].manager.image to " + firstManagerWithEtcdutl + " or later"
	case strings.Contains(manifest, "--src=/usr/local/bin/etcdctl") && !strings.Contains(manifest, "etcdutl"):
		return "they have no etcdutl", "spec.containerd.version to 2.1 or later"
	}
	return "", ""
}
