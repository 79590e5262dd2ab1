package topology

import "strings"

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
