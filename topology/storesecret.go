package topology

import "strings"

// StoreSecret is a keyset or a secret of the cluster in its kops state store. It is made once. Its content is never
// compared.
type StoreSecret struct {
	// Path is below the cluster's folder of the store.
	Path      string    `json:"path"`
	Ownership Ownership `json:"ownership"`
}

// Keyset is the name of the keyset; empty for a secret of another sort.
func (s StoreSecret) Keyset() string {
	name, is := strings.CutPrefix(s.Path, "pki/private/")
	if !is {
		return ""
	}
	return strings.TrimSuffix(name, "/keyset.yaml")
}

// EncryptionConfig is the path of the secret by which API servers encrypt what etcd keeps. Operators make it, and may replace it:
// quorate secret encryptionconfig.
const EncryptionConfig = "secrets/encryptionconfig"

// Public is the name of the public part of the secret: the certificates of a keyset, or the digest of
// [EncryptionConfig]. It is empty for others.
func (s StoreSecret) Public() string {
	if s.Path == EncryptionConfig {
		return "encryptionconfig"
	}
	return s.Keyset()
}

// olderNames are those of keysets in stores that kops has had for long; it reads either.
var olderNames = map[string]string{"kubernetes-ca": "ca", "service-account": "master"}

// Places are where a store can have the secret: first its path, then that of an older name.
func (s StoreSecret) Places() []string {
	places := []string{s.Path}
	if older := olderNames[s.Keyset()]; older != "" {
		places = append(places, strings.Replace(s.Path, "/"+s.Keyset()+"/", "/"+older+"/", 1))
	}
	return places
}

func (s StoreSecret) Ref() Ref { return Ref{KindStoreSecret, s.Path} }
