package host

import (
	"net/http"
	"net/url"
)

// makes are all makes of Git host, in the order in which messages list them. A new one is a file like gitea.go, and
// a line here.
var makes = []maker{gitHubMake{}, gitLabMake{}, giteaMake{}}

// A maker is what tells one make of host from the others. All of it is in one file, with the [forge] that it opens: what
// is forgotten there does not compile.
type maker interface {
	about() about
	// api is the root of the API of the host at an address, with a slash at the end.
	api(web *url.URL) *url.URL
	open(at address, cfg Config, as credential) (forge, error)

	// proof is what a webhook's delivery shows for itself; false if that cannot be enough. The secret is not empty.
	proof(header http.Header, secret string) (Proof, bool)
	// heard is what a delivery says.
	heard(header http.Header, body []byte) (Heard, error)
}

// about is what there is to know of a make before anything is asked.
type about struct {
	kind     Kind
	name     string   // for messages
	proposal string   // what it calls a pull request
	domains  []string // that are told by their name alone
	nested   bool     // whether there are groups within groups
	comment  int      // the longest in bytes; hosts count characters, so it is always short enough
	login    string   // user name that Git wants beside a token; empty for any
}

// Kinds are all that a configuration may name.
func Kinds() []string {
	var all []string
	for _, m := range makes {
		all = append(all, string(m.about().kind))
	}
	return append(all, string(Git))
}

// maker is nil for plain Git, and for what is no host.
func (k Kind) maker() maker {
	for _, m := range makes {
		if m.about().kind == k {
			return m
		}
	}
	return nil
}
