package host

import (
	"net/http"
	"net/url"
	"slices"
)

// providers are the registered kinds of Git host, sorted by rank.
var providers []provider

// register adds a provider and returns its kind. Each host's file calls it to declare its [Kind] variable, so a host cannot
// be left unregistered, and the compiler checks that it implements every method.
func register(kind Kind, p provider) Kind {
	providers = append(providers, p)
	slices.SortFunc(providers, func(a, b provider) int { return a.info().rank - b.info().rank })
	return kind
}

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
	rank            int      // position in lists; a new host comes last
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
