package topology

import (
	"regexp"
	"strings"
)

// OIDCProvider makes IAM trust the tokens that a cluster issues to its service accounts.
type OIDCProvider struct {
	// Issuer is the HTTPS URL that the tokens name as their issuer.
	Issuer string `json:"issuer"`
	// ClientIDs are the audiences that tokens may be for, sorted.
	ClientIDs []string `json:"clientIDs"`
	// Thumbprints are SHA-1 fingerprints of the issuer's certificate authorities, in
	// lower-case hexadecimal, sorted.
	Thumbprints []string  `json:"thumbprints"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

// OIDCProviderRef names a provider as its ARN ends: by the issuer without its scheme.
func OIDCProviderRef(issuer string) Ref {
	return Ref{KindOIDCProvider, strings.TrimPrefix(issuer, "https://")}
}

func (p OIDCProvider) Ref() Ref { return OIDCProviderRef(p.Issuer) }

var s3Region = regexp.MustCompile(`\b(s3\.(?:dualstack\.)?)[a-z0-9-]+(\.amazonaws\.)`)

// InAnyRegion replaces the region of an issuer in S3 by *, because a manifest does not say where a bucket is.
func InAnyRegion(issuer string) string { return s3Region.ReplaceAllString(issuer, "$1*$2") }
