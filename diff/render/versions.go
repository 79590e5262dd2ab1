package render

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

const kubernetesSetting = "spec.kubernetesVersion"

var kopsVersionFile = topology.StoreFile{Path: topology.KopsVersionFile}.Ref()

// A versionChange is an upgrade or a downgrade of Kubernetes, etcd or kops. The zero value means that the version stays.
type versionChange struct {
	component string
	from, to  string
}

// newVersionChange returns the zero value unless both versions are known, and differ.
func newVersionChange(component, from, to string) versionChange {
	from = strings.TrimPrefix(strings.TrimSpace(from), "v")
	to = strings.TrimPrefix(strings.TrimSpace(to), "v")
	if from == "" || to == "" || from == to {
		return versionChange{}
	}
	return versionChange{component: component, from: shortenValue(from), to: shortenValue(to)}
}

func (v versionChange) isSet() bool { return v != versionChange{} }

func (v versionChange) verb() string {
	if semver.Compare("v"+v.to, "v"+v.from) < 0 {
		return "downgrade"
	}
	return "upgrade"
}

// versionEdits describes new versions of Kubernetes, etcd and kops.
func (p Plan) versionEdits() []edit {
	kubernetes := p.kubernetesVersionChange()
	kops := p.kopsVersionChange()

	// A new default of Kubernetes or kops is part of that upgrade, as new addons are. The summary names it in any case.
	etcd := p.etcdVersionChanges()
	mayBeNewDefault := kubernetes.isSet() || kops.isSet()
	if mayBeNewDefault && !slices.ContainsFunc(p.changedSettings(), isEtcdVersion) {
		etcd = nil
	}

	var edits []edit
	for _, change := range slices.Concat([]versionChange{kubernetes}, etcd, []versionChange{kops}) {
		if change.isSet() {
			described := editOf(change.verb(), change.component)
			described.text += " from " + change.from + " to " + change.to
			edits = append(edits, described)
		}
	}
	return edits
}

// kubernetesVersionChange returns the whole upgrade that the manifests ask for, even if this plan is only one step of it.
func (p Plan) kubernetesVersionChange() versionChange {
	from, to := p.findOutdatedNodeVersion()
	if setting, found := p.findSetting("", kubernetesSetting); found && setting.Have != "" {
		from = setting.Have
		to = setting.Want
	}
	if p.upgradesLater() {
		to = p.finalVersion()
	}
	return newVersionChange("Kubernetes", from, to)
}

// findOutdatedNodeVersion returns a Kubernetes version that a group or a node still has, and the one that it is to get. In the
// middle of an upgrade, the state store no longer has the old version.
func (p Plan) findOutdatedNodeVersion() (from, to string) {
	for _, line := range p.Lines {
		want, have := groupSides(line.Change)
		if want.KubernetesVersion == "" {
			continue
		}

		versions := []string{have.KubernetesVersion}
		for _, instance := range line.Change.Old {
			versions = append(versions, instance.KubernetesVersion)
		}
		for _, version := range versions {
			if version != "" && version != want.KubernetesVersion {
				from = version
				to = want.KubernetesVersion
			}
		}
	}
	return from, to
}

func (p Plan) kopsVersionChange() versionChange {
	for _, line := range p.Lines {
		if line.Change.Ref == kopsVersionFile {
			have, _ := line.Change.Have.(topology.StoreFile)
			want, _ := line.Change.Want.(topology.StoreFile)
			return newVersionChange("kops", have.Content, want.Content)
		}
	}
	return versionChange{}
}

// etcdVersionChanges returns the distinct changes of version among the etcd clusters. Usually they all get the same.
func (p Plan) etcdVersionChanges() []versionChange {
	var changes []versionChange
	for _, line := range p.Lines {
		from, to := line.Change.EtcdVersions()
		change := newVersionChange("etcd", from, to)
		if change.isSet() && !slices.Contains(changes, change) {
			changes = append(changes, change)
		}
	}
	return changes
}

// isEtcdVersion reports whether a setting is the version of an etcd cluster, such as spec.etcdClusters.main.version.
func isEtcdVersion(setting diff.Setting) bool {
	return strings.HasPrefix(setting.Path, "spec.etcdClusters.") && strings.HasSuffix(setting.Path, ".version")
}

// etcdVersionLine returns the line of the Replaces row that names a new version of etcd, or "".
func (p Plan) etcdVersionLine() string {
	var sentences []string
	for _, change := range p.etcdVersionChanges() {
		sentences = append(sentences, fmt.Sprintf("etcd is %sd from %s to %s.", change.verb(), change.from, change.to))
	}
	return strings.Join(sentences, " ")
}

// upgradesLater reports whether later plans take the API servers to a newer minor version, without another commit.
func (p Plan) upgradesLater() bool { return !p.Rollout.UpgradeStep.IsLast() }

// finalVersion returns the Kubernetes version that an upgrade ends with, such as "1.35.4". The plan must have later steps.
func (p Plan) finalVersion() string {
	next := p.Rollout.UpgradeStep.Next
	return shortenValue(strings.TrimPrefix(next[len(next)-1], "v"))
}

// laterStepsLine returns the line of the Replaces row for the rest of an upgrade, or "".
func (p Plan) laterStepsLine() string {
	if !p.upgradesLater() {
		return ""
	}
	return "Later steps of the upgrade to Kubernetes " + p.finalVersion() + " replace every node that is not held, and evict its pods."
}

func (p Plan) upgradesKops() bool {
	kops := p.kopsVersionChange()
	return semver.IsValid("v"+kops.from) && kops.verb() == "upgrade"
}
