package host

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/netutil"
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

// address is a repository on a host.
type address struct {
	kind     Kind
	provider provider // nil for plain Git
	web      *url.URL // of the host, without a slash at the end
	path     string   // of the repository on the host: owner/name, with subgroups on GitLab

	transport http.RoundTripper // nil for the network
}

// String names the host, not the repository.
func (a address) String() string {
	if a.provider == nil {
		return "Git"
	}
	return a.provider.info().name + " at " + a.web.Host + a.web.Path
}

// DetectKind detects the kind of host from a repository's URL. It returns Git unless the URL is on a known public host.
func DetectKind(repository string) Kind {
	parsed, ok := parseRepository(repository)
	if !ok {
		return Git
	}

	for _, candidate := range providers {
		if info := candidate.info(); slices.Contains(info.domains, strings.ToLower(parsed.Hostname())) {
			return info.kind
		}
	}
	return Git
}

// scpLikeURL matches the short form of an SSH URL, such as git@example.com:owner/name.git.
var scpLikeURL = regexp.MustCompile(`^(?:[^@/:]+@)?([^/:@\[\]]{2,}):([^/].*)$`)

// parseRepository parses the URL of a remote repository. It returns false for local paths and unsupported schemes.
func parseRepository(repository string) (*url.URL, bool) {
	if match := scpLikeURL.FindStringSubmatch(repository); match != nil && !strings.Contains(repository, "://") {
		return &url.URL{Scheme: "ssh", Host: match[1], Path: "/" + match[2]}, true
	}

	parsed, err := url.Parse(repository)
	if err != nil {
		return nil, false
	}
	isSupported := slices.Contains([]string{"https", "http", "ssh"}, parsed.Scheme)
	if !isSupported || parsed.Hostname() == "" {
		return nil, false
	}
	return parsed, true
}

// resolveAddress determines the host's kind, its web URL and the repository's path from cfg.
func resolveAddress(cfg Config) (address, error) {
	addr := address{kind: cmp.Or(cfg.Kind, DetectKind(cfg.Repository))}
	addr.provider = addr.kind.provider()
	if addr.kind == Git {
		return addr, nil
	}
	if addr.provider == nil {
		return address{}, fmt.Errorf("host %q: not one of %s", cfg.Kind, strings.Join(Kinds(), ", "))
	}

	repository, ok := parseRepository(cfg.Repository)
	if !ok {
		return address{}, fmt.Errorf("%s needs a repository with an https or ssh URL, not a folder", addr.kind)
	}
	web, err := resolveWebURL(cfg.URL, repository)
	if err != nil {
		return address{}, err
	}
	addr.web = web

	addr.path = strings.TrimSuffix(strings.Trim(repository.Path, "/"), ".git")
	if repository.Scheme != "ssh" { // an https URL includes the path prefix that the host is served under
		prefix := strings.TrimPrefix(web.Path, "/") + "/"
		addr.path = strings.TrimPrefix(addr.path, prefix)
	}

	parts := strings.Count(addr.path, "/") + 1
	tooDeep := parts > 2 && !addr.provider.info().hasSubgroups
	if parts < 2 || tooDeep || strings.Contains(addr.path, "//") {
		return address{}, fmt.Errorf("%s: %q is not owner/name; if the host is served from a folder, give its URL", addr.kind, addr.path)
	}
	return addr, nil
}

// errInvalidWebURL does not quote the URL, which may have a password in it.
var errInvalidWebURL = errors.New("host URL: must be like https://git.example.com, without a user or a query")

// resolveWebURL returns the host's web URL: given if it is set, and otherwise derived from the repository's URL.
func resolveWebURL(given string, repository *url.URL) (*url.URL, error) {
	if given == "" {
		if repository.Scheme == "ssh" {
			return &url.URL{Scheme: "https", Host: repository.Hostname()}, nil
		}
		return RequireHTTPS(&url.URL{Scheme: repository.Scheme, Host: repository.Host})
	}

	u, err := url.Parse(given)
	if err != nil {
		return nil, errInvalidWebURL
	}
	if !isValidWebURL(u) {
		return nil, errInvalidWebURL
	}
	return RequireHTTPS(&url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(u.Path, "/")})
}

// isValidWebURL reports whether u is an HTTP or HTTPS URL with a host, and without a query or a user.
func isValidWebURL(u *url.URL) bool {
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasExtras := u.RawQuery != "" || u.User != nil
	return isHTTP && u.Hostname() != "" && !hasExtras
}

// RequireHTTPS returns u if it uses HTTPS or is a loopback address. Otherwise it returns an error, because a token would be sent
// in the clear.
func RequireHTTPS(u *url.URL) (*url.URL, error) {
	if u.Scheme == "https" || netutil.IsLoopback(u.Hostname()) {
		return u, nil
	}
	return nil, fmt.Errorf("host %s: a token is only sent over https", u.Host)
}

// apiURL returns the root of the host's API, with a trailing slash.
func (a address) apiURL() *url.URL { return a.provider.apiURL(a.web) }
