package topology

import (
	"regexp"
	"strings"
)

// OIDCProvider makes IAM trust the tokens that a cluster issues to its service accounts.
type OIDCProvider struct {
	// Issuer is the HTTPS URL in the tokens' issuer claim.
	Issuer string `json:"issuer"`
	// ClientIDs are the allowed token audiences, sorted.
	ClientIDs []string `json:"clientIDs"`
	// Thumbprints are SHA-1 fingerprints of the issuer's certificate authorities, in
	// lower-case hexadecimal, sorted.
	Thumbprints []string  `json:"thumbprints"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

// OIDCProviderRef returns the reference for an issuer's provider. Its name is the issuer URL without the scheme, as in the
// provider's ARN.
func OIDCProviderRef(issuer string) Ref {
	return Ref{Kind: KindOIDCProvider, Name: strings.TrimPrefix(issuer, "https://")}
}

func (p OIDCProvider) Ref() Ref { return OIDCProviderRef(p.Issuer) }

var s3Region = regexp.MustCompile(`\b(s3\.(?:dualstack\.)?)[a-z0-9-]+(\.amazonaws\.)`)

// WithWildcardRegion replaces the region in an S3 issuer URL with *, because a manifest does not specify a bucket's region.
func WithWildcardRegion(issuer string) string { return s3Region.ReplaceAllString(issuer, "$1*$2") }
