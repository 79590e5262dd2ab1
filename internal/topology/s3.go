package topology

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// StoreFile is a cluster-wide file in the kops state store, such as an addon manifest, the completed cluster spec or another
// file that kops reads. Files for a single group are in [AutoScalingGroup.BootFiles] instead.
type StoreFile struct {
	// Path is relative to the cluster's folder in the state store, or a full URL for a file that kops stores elsewhere.
	Path    string `json:"path"`
	Content string `json:"content"`
	// Public files must be readable without credentials. A new one gets a public ACL unless its bucket's policy is public.
	Public bool `json:"public,omitempty"`
	// Pending is the reason why Content cannot be computed yet, or empty.
	Pending string `json:"pending,omitempty"`
	// Karpenter is true if a change to this file makes Karpenter replace its nodes. Quorate then delays writing it until it is
	// the workers' turn to be replaced. With lists the other files that Karpenter's nodes depend on. Quorate writes them right
	// after this one, in order.
	Karpenter bool       `json:"karpenter,omitempty"`
	With      []BootFile `json:"with,omitempty"`
	// IPsecAddon is the Cilium addon's manifest with a placeholder for its IPsec keys ([NoIPsecKeys]). It is set if the content
	// to write depends on the IPsec keys.
	IPsecAddon string    `json:"ipsecAddon,omitempty"`
	Ownership  Ownership `json:"ownership"`
}

// BootstrapChannel is the path of the bootstrap channel, which lists the addons. The control plane applies an addon when its hash
// in the channel changes.
const BootstrapChannel = "addons/bootstrap-channel.yaml"

// ClusterManifest is the path of the Cluster's manifest.
const ClusterManifest = "config"

// CompletedSpec is the path of the Cluster with all its defaults, which every update writes.
const CompletedSpec = "cluster-completed.spec"

// KopsVersionFile is the path of the file that records which kops version wrote the state store.
const KopsVersionFile = "kops-version.txt"

// Files returns the file itself, followed by the files in With.
func (f StoreFile) Files() []BootFile {
	return append([]BootFile{{Path: f.Path, Content: f.Content}}, f.With...)
}

// StoreURL returns the URL of a path relative to base, the cluster's folder. A manifest can move the pki and secrets folders;
// overrides maps the names of moved folders to their URLs.
func StoreURL(base string, overrides map[string]string, path string) string {
	if folder, rest, _ := strings.Cut(path, "/"); overrides[folder] != "" {
		return overrides[folder] + "/" + rest
	}
	return base + "/" + path
}

// ParentFolder returns the parent of a cluster's folder. Quorate stores its own documents in .quorate there, because kops refuses
// to delete a cluster whose folder contains unknown files.
func ParentFolder(folder string) string {
	folder = strings.TrimRight(folder, "/")
	if i := strings.LastIndex(folder, "/"); i > 0 && folder[i-1] != '/' {
		return folder[:i]
	}
	return folder // already the root of a bucket
}

// DocumentURL returns the URL of one of Quorate's own documents, given the cluster's folder and the document's key. The keys of a
// cluster's documents start with the cluster name.
func DocumentURL(folder, key string) string { return ParentFolder(folder) + "/.quorate/" + key }

func (f StoreFile) Ref() Ref { return Ref{Kind: KindStoreFile, Name: f.Path} }

// EtcdVersions returns the etcd versions that the state store tells etcd-manager to run, separated by commas, such as
// "3.6.5,3.6.5". There is one for each etcd cluster, ordered by path.
func EtcdVersions(t Topology) string {
	var versions []string
	for _, file := range Of[StoreFile](t) {
		if !strings.HasSuffix(file.Path, "/control/etcd-cluster-spec") {
			continue
		}

		var spec struct{ EtcdVersion string }
		if err := json.Unmarshal([]byte(file.Content), &spec); err != nil {
			continue // a damaged file names no version, like a missing one
		}
		versions = append(versions, spec.EtcdVersion)
	}
	return strings.Join(versions, ",")
}

// EtcdVersion returns the one version of [EtcdVersions], such as "3.6.5". kops gives all etcd clusters the same. It returns "" if
// there is none, or if only some of the files have been written.
func EtcdVersion(t Topology) string {
	versions := slices.Compact(strings.Split(EtcdVersions(t), ","))
	if len(versions) != 1 {
		return ""
	}
	return strings.TrimPrefix(versions[0], "v")
}

// If the [CiliumPassword] secret exists, kops copies it into the Cilium addon and writes the addon's hash to the bootstrap
// channel. Quorate keeps these IPsec keys out of the files that it compares: both the wanted and the stored version have a
// placeholder instead. It substitutes the real keys when it writes either file to the state store.
const (
	// CiliumPassword is the path of the secret. Operators create or replace it with "quorate secret ciliumpassword".
	CiliumPassword = "secrets/ciliumpassword"
	// CiliumAddon is the name of the Cilium addon, and CiliumFolder is its folder in the state store.
	CiliumAddon  = "networking.cilium.io"
	CiliumFolder = "addons/" + CiliumAddon + "/"
	// IPsecPlaceholder is the placeholder that kops receives instead of the secret. NoIPsecKeys is how kops renders the
	// placeholder in the addon.
	IPsecPlaceholder = "keys: not-shown"
	NoIPsecKeys      = "stringData:\n  " + IPsecPlaceholder + "\n"
	// OutdatedIPsecKeys takes the place of stored keys that may differ from the secret.
	OutdatedIPsecKeys = "stringData:\n  keys: older-than-the-secret\n"
)

// SecretAddonFolders are the folders of the addons into which kops copies a secret. Weave's stays in the store of a cluster that
// once used it.
var SecretAddonFolders = []string{
	CiliumFolder,
	"addons/networking.weave/",
	"addons/spotinst-kubernetes-cluster-controller.addons.k8s.io/",
}

// MayHoldSecret reports whether a state store file is in one of [SecretAddonFolders], which the role that plans may not read.
func MayHoldSecret(path string) bool {
	return slices.ContainsFunc(SecretAddonFolders, func(folder string) bool { return strings.HasPrefix(path, folder) })
}

// An AddonCopy is one stored version of Cilium's addon, as the role that plans may know it. It is stored as JSON.
type AddonCopy struct {
	// Manifest has [NoIPsecKeys] in place of any keys.
	Manifest string `json:"manifest"`
	// Hash is the SHA-256 of the addon with its keys, by which the bootstrap channel lists it.
	Hash string `json:"hash"`
}

// AddonCopyName returns the name, among a cluster's documents, of the copy of the addon that has this ETag.
func AddonCopyName(etag string) string { return "pki/cilium-addon-" + etag + ".json" }

// NewAddonCopy returns the copy of Cilium's stored addon.
func NewAddonCopy(addon string) AddonCopy {
	const separator = "\n---\n"

	documents := strings.Split(addon, separator)
	for i, document := range documents {
		if strings.Contains(document, "\nkind: Secret\n") {
			documents[i] = withoutSecretData(document)
		}
	}
	return AddonCopy{Manifest: strings.Join(documents, separator), Hash: fmt.Sprintf("%x", sha256.Sum256([]byte(addon)))}
}

// withoutSecretData keeps only the fields that name a Secret. kops pastes the secret's text into it, so any other may have a key.
func withoutSecretData(secret string) string {
	var kept strings.Builder
	isPublic := true
	for line := range strings.Lines(secret) {
		if field, _, isField := strings.Cut(line, ":"); isField && !strings.HasPrefix(line, " ") {
			isPublic = slices.Contains([]string{"apiVersion", "kind", "metadata"}, field)
		}
		if isPublic {
			kept.WriteString(line)
		}
	}
	return kept.String() + NoIPsecKeys
}

var ipsecKeys = regexp.MustCompile(`(?m)^stringData:.*\n(?:\n* .*\n)*`)

// WithIPsecKeys returns the text of a state store file as it would be if the Cilium addon had the given keys, which have the
// format of [NoIPsecKeys]. If text is the addon, its keys are replaced. If text is the channel, the addon's hash is replaced.
// Other files are returned unchanged.
func WithIPsecKeys(text, addon, keys string) string {
	newAddon := ipsecKeys.ReplaceAllLiteralString(addon, keys)
	if text == addon {
		return newAddon
	}
	hash := func(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }
	return strings.Replace(text, hash(addon), hash(newAddon), 1)
}

// StoreSecret is a keyset or secret in the kops state store. It is created once, and its content is never compared.
type StoreSecret struct {
	// Path is relative to the cluster's folder in the state store.
	Path      string    `json:"path"`
	Ownership Ownership `json:"ownership"`
}

// Keyset returns the name of the keyset, or "" if the secret is not a keyset.
func (s StoreSecret) Keyset() string {
	name, isKeyset := strings.CutPrefix(s.Path, "pki/private/")
	if !isKeyset {
		return ""
	}
	return strings.TrimSuffix(name, "/keyset.yaml")
}

// EncryptionConfig is the path of the secret that API servers use to encrypt data in etcd. Operators create or replace it with
// "quorate secret encryptionconfig".
const EncryptionConfig = "secrets/encryptionconfig"

// PublicPartName returns the name under which the secret's public part is stored: the certificates of a keyset, or the digest of
// [EncryptionConfig]. It returns "" for other secrets.
func (s StoreSecret) PublicPartName() string {
	if s.Path == EncryptionConfig {
		return "encryptionconfig"
	}
	return s.Keyset()
}

// legacyKeysetNames maps keyset names to their names in old state stores. kops reads both.
var legacyKeysetNames = map[string]string{"kubernetes-ca": "ca", "service-account": "master"}

// CandidatePaths returns the paths at which a state store may have the secret: Path, followed by the legacy path if there is one.
func (s StoreSecret) CandidatePaths() []string {
	paths := []string{s.Path}
	if legacy := legacyKeysetNames[s.Keyset()]; legacy != "" {
		paths = append(paths, strings.Replace(s.Path, "/"+s.Keyset()+"/", "/"+legacy+"/", 1))
	}
	return paths
}

func (s StoreSecret) Ref() Ref { return Ref{Kind: KindStoreSecret, Name: s.Path} }
