package host

import (
	"net/http"
	"net/url"
	"slices"
)

// makes are all kinds of Git host, by rank.
var makes []maker

// register declares a kind of host, in the file that implements it. There is no list in which to forget one: without
// this call the host has no [Kind] and its file does not compile, and with it the compiler checks every method.
func register(kind Kind, m maker) Kind {
	makes = append(makes, m)
	slices.SortFunc(makes, func(a, b maker) int { return a.about().rank - b.about().rank })
	return kind
}

// OwnersFiles are where the hosts keep the file of owners. The first that exists counts.
func OwnersFiles() []string {
	var all []string
	for _, m := range makes {
		all = append(all, "."+string(m.about().kind)+"/CODEOWNERS")
	}
	return append(all, "CODEOWNERS", "docs/CODEOWNERS")
}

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
	rank     int      // its place in lists; a new host comes last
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
