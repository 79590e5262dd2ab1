package gitrepo

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/transport/client"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
)

// ErrElsewhere says that the repository's host redirects us to another host. We do not follow: credentials are for the
// first one, and only it may say what a cluster should be.
var ErrElsewhere = errors.New("the repository's host sends us elsewhere")

//nolint:gochecknoinits // go-git's table of transports is a global without a lock; see localTransport
func init() {
	staying := githttp.NewClient(&http.Client{Transport: http.DefaultTransport, CheckRedirect: stay})
	client.InstallProtocol("http", staying)
	client.InstallProtocol("https", staying)
}

// stay follows a repository that was renamed, and leaves its host never.
func stay(next *http.Request, via []*http.Request) error {
	from := place(via[0].URL)
	to := place(next.URL)
	if from == to {
		return nil
	}
	return fmt.Errorf("%w: from %s to %s, which is not configured; if the repository has moved there, give its new address", ErrElsewhere, from, to)
}

// place is scheme, name and port, in their usual form.
func place(u *url.URL) string {
	scheme := strings.ToLower(u.Scheme)
	port := u.Port()
	if usual := map[string]string{"http": "80", "https": "443"}; port == usual[scheme] {
		port = ""
	}
	if port != "" {
		port = ":" + port
	}
	return scheme + "://" + strings.ToLower(u.Hostname()) + port
}
