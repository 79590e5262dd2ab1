package gitrepo

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/transport/client"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"

	"github.com/quorate/quorate/internal/netutil"
)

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
