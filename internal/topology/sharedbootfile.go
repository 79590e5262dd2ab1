package topology

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// TagBootedWith is set on an instance that was running when a commit changed its [SharedBootFiles]. Its value is their earlier
// digest.
const TagBootedWith = "quorate.dev/booted-with"

// NeedsNewNodes reports whether a change to the file reaches a node only when it boots. That is assumed of every file whose
// readers are not known.
func (f StoreFile) NeedsNewNodes() bool {
	first, _, _ := strings.Cut(f.Path, "/")
	switch first {
	case "addons": // the control plane applies the channel every minute
		return false
	case "config", CompletedSpec, "instancegroup", "clusteraddons", "pki", KopsVersionFile:
		return false // what nodeup needs of these is in a group's configuration
	case "igconfig": // of Karpenter's groups, whose nodes Karpenter replaces
		return false
	}

	isForEtcdManager := strings.HasSuffix(f.Path, "/control/etcd-cluster-spec") // see [LaunchTemplate.EtcdSetup]
	isForOIDCClients := strings.HasSuffix(f.Path, "openid/v1/jwks") || strings.HasSuffix(f.Path, ".well-known/openid-configuration")
	return !isForEtcdManager && !isForOIDCClients
}

// SharedBootFiles has the content, by path, of the cluster-wide files that a group's instances read only at boot, such as the
// static pod kops-channels. No hash in the user data covers them.
type SharedBootFiles map[string]string

// FindSharedBootFiles returns the group's shared boot files among the resources. A control-plane node has access to the whole state
// store, so it is taken to read them all. Any other node reads those that its nodeup configuration names.
func FindSharedBootFiles(resources Topology, group AutoScalingGroup) SharedBootFiles {
	files := SharedBootFiles{}
	for _, file := range Of[StoreFile](resources) {
		if !file.NeedsNewNodes() || file.Pending != "" {
			continue
		}

		namesFile := func(own BootFile) bool { return own.IsNodeupConfig() && strings.Contains(own.Content, file.Path) }
		if group.Role == ControlPlane || slices.ContainsFunc(group.BootFiles, namesFile) {
			files[file.Path] = file.Content
		}
	}
	return files
}

// Overwrites reports whether one of the files has another content in stored. One that is missing there does not count.
func (f SharedBootFiles) Overwrites(stored SharedBootFiles) bool {
	for path, wanted := range f {
		if content, exists := stored[path]; exists && content != wanted {
			return true
		}
	}
	return false
}

// Digest returns 12 hexadecimal digits. It is stored, so it is the same in every release.
func (f SharedBootFiles) Digest() string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, f))) // fmt prints maps in key order
}
