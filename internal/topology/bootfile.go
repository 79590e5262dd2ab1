package topology

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// BootFile is a state store file that the instances of one group read at boot. An instance only boots if the hash in its user
// data matches its nodeup configuration, so the files must change together with the group's launch template version.
type BootFile struct {
	// Path is relative to the cluster's folder in the state store.
	Path    string `json:"path"`
	Content string `json:"content"`
}

// IsNodeupConfig reports whether the file is the nodeup configuration, whose hash instances verify at boot.
func (f BootFile) IsNodeupConfig() bool { return strings.HasSuffix(f.Path, "/nodeupconfig.yaml") }

// Hash returns the file's SHA-256 in base64, the format used in user data.
func (f BootFile) Hash() string {
	sum := sha256.Sum256([]byte(f.Content))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// HasMatchingBootConfig reports whether the group's nodeup configuration has the hash that its user data expects. If it does not,
// new instances wait indefinitely for a matching configuration.
func (g AutoScalingGroup) HasMatchingBootConfig() bool {
	for _, f := range g.BootFiles {
		if f.IsNodeupConfig() && g.BootHash != "" && g.BootHash != f.Hash() {
			return false
		}
	}
	return true
}

// BootVersion returns the Kubernetes version in the nodeup configuration among files, without the "v" prefix. It returns "" if
// there is none.
func BootVersion(files []BootFile) string {
	for _, file := range files {
		if !file.IsNodeupConfig() {
			continue
		}
		for line := range strings.Lines(file.Content) {
			if version, found := strings.CutPrefix(line, "KubernetesVersion:"); found {
				return strings.TrimPrefix(strings.Trim(version, " \"'\r\n"), "v")
			}
		}
	}
	return ""
}

// HasNewSigner reports whether two sets of a worker's boot files name different key pairs for a CA from which kops-controller issues
// its certificates. kops-controller rejects a node that expects another key pair than its own.
func HasNewSigner(before, after []BootFile) bool {
	for _, keyset := range []string{"kubernetes-ca", "etcd-clients-ca-cilium"} {
		oldID := bootKeypairID(before, keyset)
		newID := bootKeypairID(after, keyset)
		if oldID != "" && newID != "" && oldID != newID {
			return true
		}
	}
	return false
}

// bootKeypairID returns the ID of the primary key pair that the nodeup configuration among files lists for a keyset, such as
// kubernetes-ca. It returns "" if there is none.
func bootKeypairID(files []BootFile, keyset string) string {
	for _, file := range files {
		if !file.IsNodeupConfig() {
			continue
		}

		_, section, _ := strings.Cut("\n"+file.Content, "\nKeypairIDs:\n")
		for line := range strings.Lines(section) {
			if !strings.HasPrefix(line, " ") {
				break // the next top-level key
			}
			if id, found := strings.CutPrefix(strings.TrimSpace(line), keyset+":"); found {
				return strings.Trim(id, " \"'")
			}
		}
	}
	return ""
}

// EtcdManagerReplacesMembers is the first etcd-manager release that lets a member with an empty volume rejoin under an existing
// name (see pkg/controller/replacement.go in etcd-manager).
const EtcdManagerReplacesMembers = "v3.0.20260531"

var etcdManagerImage = regexp.MustCompile(`(?m)^\s*(?:- )?image: \S+:v?(\d\.\d\.\d{8})`)

// EtcdManagerVersion returns the oldest etcd-manager version in the etcd manifests among files, such as v3.0.20260707. These
// versions sort as strings. It returns "" if any manifest has no image tag with a version.
func EtcdManagerVersion(files []BootFile) (oldest string) {
	for _, file := range files {
		if !strings.HasPrefix(file.Path, "manifests/etcd/") {
			continue
		}

		match := etcdManagerImage.FindStringSubmatch(file.Content)
		if match == nil {
			return ""
		}
		if version := "v" + match[1]; oldest == "" || version < oldest {
			oldest = version
		}
	}
	return oldest
}

var etcdReleaseFolder = regexp.MustCompile(`/opt/etcd-v(\d+\.\d+\.\d+)`)

// EtcdReleases returns the distinct versions of etcd that the etcd manifests among files install, sorted as strings.
func EtcdReleases(files []BootFile) (versions []string) {
	for _, file := range files {
		for _, match := range etcdReleaseFolder.FindAllStringSubmatch(file.Content, -1) {
			versions = append(versions, match[1])
		}
	}

	slices.Sort(versions)
	return slices.Compact(versions)
}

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
