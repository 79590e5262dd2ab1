package topology

import (
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"strings"
)

// BootFile is a file of the state store that the instances of one group boot from. An instance refuses to boot
// unless its user data has the hash of its configuration, so the files change when the group is given its
// template version.
type BootFile struct {
	// Path is below the cluster's folder of the store.
	Path    string `json:"path"`
	Content string `json:"content"`
}

// Configures reports whether the file is the one whose hash instances compare.
func (f BootFile) Configures() bool { return strings.HasSuffix(f.Path, "/nodeupconfig.yaml") }

// Hash is the file's SHA-256 in base64, as user data has it.
func (f BootFile) Hash() string {
	sum := sha256.Sum256([]byte(f.Content))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Boots reports whether new instances of the group find the configuration that their user data ask for. Others
// wait for it, for as long as it takes.
func (g AutoScalingGroup) Boots() bool {
	for _, f := range g.BootFiles {
		if f.Configures() && g.BootHash != "" && g.BootHash != f.Hash() {
			return false
		}
	}
	return true
}

// BootVersion is the version of Kubernetes that instances run which boot from these files, without a v; empty
// if they do not say.
func BootVersion(files []BootFile) string {
	for _, f := range files {
		if !f.Configures() {
			continue
		}
		for line := range strings.Lines(f.Content) {
			if version, found := strings.CutPrefix(line, "KubernetesVersion:"); found {
				return strings.TrimPrefix(strings.Trim(version, " \"'\r\n"), "v")
			}
		}
	}
	return ""
}

// BootKeypairID is the ID of the primary key pair of a keyset, such as kubernetes-ca, that instances expect which boot from
// these files; empty if they do not say.
func BootKeypairID(files []BootFile, keyset string) string {
	for _, f := range files {
		_, section, _ := strings.Cut("\n"+f.Content, "\nKeypairIDs:\n")
		for line := range strings.Lines(section) {
			if !f.Configures() || !strings.HasPrefix(line, " ") {
				break
			}
			if id, found := strings.CutPrefix(strings.TrimSpace(line), keyset+":"); found {
				return strings.Trim(id, " \"'")
			}
		}
	}
	return ""
}

// EtcdManagerReplacesMembers is the first release of etcd-manager that takes in a member with an empty volume under an
// existing name (pkg/controller/replacement.go in its source).
const EtcdManagerReplacesMembers = "v3.0.20260531"

var etcdManagerImage = regexp.MustCompile(`(?m)^\s*(?:- )?image: \S+:v?(\d\.\d\.\d{8})`)

// EtcdManagerVersion is the oldest version of etcd-manager that instances run which boot from these files, such as
// v3.0.20260707. Versions sort as strings. It is empty if the tag of an image does not tell.
func EtcdManagerVersion(files []BootFile) (oldest string) {
	for _, f := range files {
		if !strings.HasPrefix(f.Path, "manifests/etcd/") {
			continue
		}
		match := etcdManagerImage.FindStringSubmatch(f.Content)
		if match == nil {
			return ""
		}
		if version := "v" + match[1]; oldest == "" || version < oldest {
			oldest = version
		}
	}
	return oldest
}
