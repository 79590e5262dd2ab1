package host

import (
	"net/http"
	"net/url"
)

// providers has each kind of Git host, in the order in which messages list them.
var providers = []provider{gitHubProvider{}, gitLabProvider{}, giteaProvider{}}

// A provider implements one kind of Git host: its metadata, its webhook format, and the constructor of its API client.
type provider interface {
	info() providerInfo
	// apiURL returns the API root for a host's web URL, with a trailing slash.
	apiURL(web *url.URL) *url.URL
	// newForge returns the API client for a repository.
	newForge(addr address, cred credential) (forge, error)

	// webhookProof extracts the signature or token from a delivery's headers. It returns false if they cannot authenticate
	// the delivery. secret is not empty.
	webhookProof(header http.Header, secret string) (Proof, bool)
	// parseWebhook parses the payload of a delivery.
	parseWebhook(header http.Header, body []byte) (WebhookEvent, error)
}

// providerInfo holds the static properties of a kind of host.
type providerInfo struct {
	kind            Kind
	name            string   // for messages
	pullRequestTerm string   // what it calls a pull request
	domains         []string // public hosts that are detected by their name
	hasSubgroups    bool     // whether a repository path may contain subgroups
	maxCommentBytes int      // hosts count characters, so the same number of bytes always fits
	gitUser         string   // user name for Git over HTTPS with a token; empty if any name works
}

// Kinds returns the names of all kinds that a configuration may use.
func Kinds() []string {
	var all []string
	for _, p := range providers {
		all = append(all, string(p.info().kind))
	}
	return append(all, string(Git))
}

// provider returns the provider of the kind, or nil for plain Git and unknown kinds.
func (k Kind) provider() provider {
	for _, p := range providers {
		if p.info().kind == k {
			return p
		}
	}
	return nil
}
