package topology

import (
	"crypto/sha256"
	"encoding/base64"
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

// BootKeypairID returns the ID of the primary key pair that the nodeup configuration among files lists for a keyset, such as
// kubernetes-ca. It returns "" if there is none.
func BootKeypairID(files []BootFile, keyset string) string {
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
