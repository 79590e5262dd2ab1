// Package host answers: how do we read pull requests and reviews on a Git host, and post to it?
//
// Start with [Host], the one interface, and register.go, which says what a kind of host needs. github.go, gitlab.go and gitea.go
// have what is special about each, hosted.go has what they share, and plain.go is Git without a host. All requests go
// through exchange.go. It bounds time and size, obeys rate limits, and turns every answer that is not a success into
// one of the classes of errors.go. cache.go makes repeated reads conditional.
//
// What a host answers comes from strangers. It is bounded, and its author is believed only if the host itself names
// them.
package host

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// Host is a repository's Git host. Its methods may be called side by side. Their errors are of one of the
// classes of this package, or the context's.
type Host interface {
	// String names the host in messages: "GitHub at github.com".
	String() string

	// Post replaces the status of a commit in a context. A status that will never be accepted is
	// commitstatus.ErrRejected.
	Post(ctx context.Context, s commitstatus.Status) error

	// PullRequests lists the open ones, by number.
	PullRequests(ctx context.Context) ([]PullRequest, error)

	// MergeGroups lists the commits that the merge queue of a branch is checking. Each has the number of the last pull
	// request in it, its own head and ref, and the base; no other field is set.
	MergeGroups(ctx context.Context, branch string) ([]PullRequest, error)

	// Keep makes a comment the one comment of ours with its name on a pull request: written if there is
	// none, edited in place if it says something else, left alone if it says the same.
	Keep(ctx context.Context, number int, r StickyComment) error

	// StickyComments are those of ours on a pull request, by name.
	StickyComments(ctx context.Context, number int) (map[string]Comment, error)

	// Comments lists what users wrote on a pull request and was made or edited since, oldest first.
	Comments(ctx context.Context, number int, since time.Time) ([]Comment, error)

	// Role says what a user may do in the repository. A user whom the host does not know may do nothing.
	Role(ctx context.Context, user string) (Role, error)

	// Reviews lists each reviewer's last word, by name.
	Reviews(ctx context.Context, number int) ([]Review, error)
}

// PullRequest is an open pull request; GitLab calls it a merge request.
type PullRequest struct {
	Number int
	Head   string // commit to be merged, 40 hex digits
	// HeadRef is where the base repository keeps the head, also that of a fork: refs/pull/7/head.
	HeadRef string
	Base    string // branch to merge into
	// BaseCommit is the tip of Base when the list was made.
	BaseCommit string
	Author     string
	MergedBy   string // empty while it is open
	Fork       bool   // the head comes from another repository
	URL        string // its web page
	// Updated moves with every change, comments and reviews among them; hosts count in seconds.
	Updated time.Time
}

// Comment is what a user wrote on a pull request.
type Comment struct {
	ID     int64
	Author string
	Body   string
	At     time.Time // when it was made or last edited
	// Edited says that the text may be another user's: hosts let those who may write to a repository
	// edit the comments of those who administer it.
	Edited bool
}

// Role is what a user may do in a repository.
type Role int

// Each role includes those before it.
const (
	None  Role = iota // includes who is not known
	Read              // GitLab: guest, planner, reporter
	Write             // GitHub: write and maintain; GitLab: developer
	Admin             // GitLab: maintainer and owner; Gitea: admin and owner
)

// Review is a reviewer's last word on a pull request.
type Review struct {
	Author string
	// Commit is the head that was checked; empty if the host does not say.
	Commit   string
	Approved bool // false: changes were asked for, or the approval was dismissed
	At       time.Time
}

// Kind is a make of Git host.
type Kind string

// Git is any repository: statuses are Git notes, and there are no pull requests. Each other make is named in its file.
const Git Kind = "git"

// Config says which host, and as whom to speak to it.
type Config struct {
	// Repository is the address that Git uses: a path, or a file, https or ssh URL.
	Repository string `yaml:"-"`
	// Kind is the make of the host; empty to tell it by the address, which only knows the public ones.
	Kind Kind `yaml:"kind"`
	// URL is the host's web address, if it is not that of the repository: https://git.example.com/gitea.
	URL string `yaml:"url"`
	// TokenFile holds an access token and is read anew for each request, so that it may be rotated.
	TokenFile string `yaml:"tokenFile"`
	// App speaks as a GitHub App rather than with a token.
	App App `yaml:"app"`
	// Notes is how plain Git posts.
	Notes commitstatus.Poster `yaml:"-"`
	// Transport, if set, replaces the network.
	Transport http.RoundTripper `yaml:"-"`
}

// Locate says which make of host the repository is on, and its path there: owner/name.
func Locate(cfg Config) (Kind, string, error) {
	at, err := locate(cfg)
	return at.kind, at.path, err
}

// Open chooses the host. It asks nothing of it yet.
func Open(cfg Config) (Host, error) {
	at, err := locate(cfg)
	if err != nil {
		return nil, err
	}
	if at.kind == Git {
		return plain{cfg.Notes}, nil
	}
	at.transport = cfg.Transport
	as, err := cfg.credential(at.kind)
	if err != nil {
		return nil, fmt.Errorf("speak to %s: %w", at, err)
	}
	made, err := at.maker.open(at, cfg, as)
	return hosted{address: at, forge: made}, err
}
