package web

import (
	"context"
	"net/url"
	"regexp"
	"strings"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

// links builds URLs below the UI's public URL.
type links struct{ base *url.URL }

func newLinks(public *url.URL) links {
	if public == nil {
		public = &url.URL{Path: "/"}
	}
	return links{base: public.JoinPath("/")} // a URL without a path would produce relative links
}

func (l links) absoluteURL(parts ...string) string { return l.base.JoinPath(parts...).String() }

// Link returns a URL without scheme and host, so that links in pages work under any host name.
func (l links) Link(parts ...string) string {
	u := *l.base.JoinPath(parts...)
	u.Scheme = ""
	u.Host = ""
	u.User = nil
	return u.String()
}

// CommitPageURL returns the URL of the page with a cluster's reconciles for one commit.
func CommitPageURL(public *url.URL, cluster, commit string) string {
	return newLinks(public).absoluteURL("runs", cluster, commit)
}

// PlanPageURLs returns the URL of one cluster's plan for a pull request commit, and the URL of the list of all plans for that
// commit.
func PlanPageURLs(public *url.URL, head, cluster string) (one, all string) {
	l := newLinks(public)
	return l.absoluteURL("plans", head, cluster), l.absoluteURL("plans", head)
}

// LinkingPoster is a [commitstatus.Poster] that adds a link to the UI to each status. The link depends only on the cluster and the
// commit, so that a new reconcile does not make an unchanged status appear new.
type LinkingPoster struct {
	Next      commitstatus.Poster
	PublicURL *url.URL
}

// clusterNamePattern matches the names that are safe in the path of a URL or a file.
var clusterNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)

// linkedContexts are the context prefixes of the statuses that get a link. The cluster's name follows the prefix.
var linkedContexts = []string{"quorate/apply/", "quorate/drift/"}

// Post sets the URL of an apply or drift status that has none, and forwards the status to Next.
func (l LinkingPoster) Post(ctx context.Context, s commitstatus.Status) error {
	for _, prefix := range linkedContexts {
		cluster, hasPrefix := strings.CutPrefix(s.Context, prefix)
		if hasPrefix && s.URL == "" && clusterNamePattern.MatchString(cluster) {
			s.URL = CommitPageURL(l.PublicURL, cluster, s.Commit)
		}
	}
	return l.Next.Post(ctx, s)
}
