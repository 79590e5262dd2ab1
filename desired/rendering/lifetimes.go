package rendering

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"regexp"
	"time"

	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// deprecationBanner matches what kops update cluster prints for a deprecated version of Kubernetes. The anchor of its link is the
// oldest version that this kops does not deprecate.
var deprecationBanner = regexp.MustCompile(`(?s)Kubernetes version is deprecated.*?/upgrade_k8s\.md#(\d+\.\d+\.\d+)`)

// findDeprecation returns [Result.DeprecatedBefore] from kops's standard output.
func findDeprecation(stdout []byte) string {
	match := deprecationBanner.FindSubmatch(stdout)
	if match == nil {
		return ""
	}
	return string(match[1])
}

// listAuthorities returns [Result.Authorities] for the keysets at the used paths. keysets has their public documents, by path.
func listAuthorities(keysets map[string]string, used []string) map[string][]time.Time {
	authorities := map[string][]time.Time{}
	for _, path := range used {
		// Tokens are verified with the bare public keys of service accounts, which never expire.
		name := topology.StoreSecret{Path: path}.Keyset()
		if name == "" || name == kopskeyset.ServiceAccount {
			continue
		}

		keyset, err := kopskeyset.Parse([]byte(keysets[path]))
		if err != nil {
			continue // it does not exist yet
		}
		for _, pair := range keyset.Spec.Keys {
			if expiry, ok := readExpiry(pair); ok && pair.Distrusted == "" {
				authorities[name] = append(authorities[name], expiry)
			}
		}
	}
	return authorities
}

// readExpiry returns when the certificate of a key pair expires. ok is false if the pair has none.
func readExpiry(pair kopskeyset.Pair) (expiry time.Time, ok bool) {
	text, err := base64.StdEncoding.DecodeString(pair.Public)
	if err != nil {
		return time.Time{}, false
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return time.Time{}, false
	}

	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return time.Time{}, false
	}
	return certificate.NotAfter, true
}
