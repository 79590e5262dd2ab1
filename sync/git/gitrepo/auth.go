package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/watchdog"
)

// Auth holds the credentials for a remote, or where to find them. Files are read and GetCredentials is called for each request, so
// secrets can be rotated without a restart. The zero value uses the credentials in the URL, or the running agent for SSH. SSH
// hosts are always checked against known_hosts.
type Auth struct {
	// Token is sent over HTTPS as the password. The user is the one in the URL, or else "git", which every Git host accepts
	// with a token.
	Token string
	// GetCredentials, if set, supplies user name and password in place of Token. GitHub App tokens need it: they expire after an hour.
	GetCredentials func(ctx context.Context) (username, password string, err error)
	// DropCredentials, if set, is called when the host has refused those in a poll.
	DropCredentials func()

	// SSHKeyFile is a private key in PEM; if it is empty, the agent is used. SSHPassphraseFile contains the key's passphrase.
	// KnownHosts defaults to $SSH_KNOWN_HOSTS, and then to OpenSSH's usual files.
	SSHKeyFile        string
	SSHPassphraseFile string
	KnownHosts        []string
}

// validateFor rejects unsupported schemes, and credentials that would be sent over plain HTTP to another host.
func (a Auth) validateFor(ep *transport.Endpoint) error {
	switch ep.Protocol {
	case "https", "ssh", "file":
		return nil
	case "http":
		hasSecretInURL := ep.User != "" || ep.Password != "" // a token can be given as the user
		hasSecret := a.Token != "" || a.GetCredentials != nil || hasSecretInURL
		if hasSecret && !netutil.IsLoopback(ep.Host) {
			return errors.New("a token or password is only sent over https")
		}
		return nil
	}
	return fmt.Errorf("scheme %s:// is not supported; use a path, file, https or ssh", ep.Protocol)
}

// authMethod returns the authentication for the endpoint's protocol. It returns nil if there is nothing to add to the URL.
// Every network operation starts here, with its deadline in ctx. Its SSH connections close when ctx ends.
func (a Auth) authMethod(ctx context.Context, ep *transport.Endpoint) (transport.AuthMethod, error) {
	watchdog.Heartbeat(ctx)

	switch ep.Protocol {
	case "http", "https":
		return a.httpAuth(ctx, ep)
	case "ssh":
		port := cmp.Or(ep.Port, gitssh.DefaultPort)
		return sshAuth{
			Auth: a,
			user: cmp.Or(ep.User, gitssh.DefaultUsername),
			addr: net.JoinHostPort(ep.Host, strconv.Itoa(port)),
			dial: newSSHDialer(ctx),
		}, nil
	}
	return nil, nil
}

func (a Auth) httpAuth(ctx context.Context, ep *transport.Endpoint) (transport.AuthMethod, error) {
	username := ""
	password := a.Token
	if a.GetCredentials != nil {
		var err error
		if username, password, err = a.GetCredentials(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrAuth, err)
		}
	}

	if password == "" {
		return nil, nil
	}
	return &githttp.BasicAuth{Username: cmp.Or(username, ep.User, "git"), Password: password}, nil
}

// ErrRedirected means that the Git host redirected to another host. Such redirects are not followed: the credentials are for
// the configured host, and only that host is trusted to supply manifests.
var ErrRedirected = errors.New("the Git host redirects to another host")

//nolint:gochecknoinits // go-git's table of transports is a global without a lock; see localTransport
func init() {
	sameOriginClient := githttp.NewClient(&http.Client{Transport: netutil.Transport, CheckRedirect: checkRedirect})
	client.InstallProtocol("http", sameOriginClient)
	client.InstallProtocol("https", sameOriginClient)
}

// checkRedirect allows redirects within one origin, as for a renamed repository, and rejects all others.
func checkRedirect(next *http.Request, via []*http.Request) error {
	from := originOf(via[0].URL)
	to := originOf(next.URL)
	if from == to {
		return nil
	}
	return fmt.Errorf("%w: from %s to %s, which is not configured; if the repository has moved there, set --repo to its new URL",
		ErrRedirected, from, to)
}

// originOf returns scheme://host[:port] in lower case, without a default port.
func originOf(u *url.URL) string {
	scheme := strings.ToLower(u.Scheme)
	origin := scheme + "://" + strings.ToLower(u.Hostname())
	if port := u.Port(); port != "" && port != defaultPorts[scheme] {
		origin += ":" + port
	}
	return origin
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}
