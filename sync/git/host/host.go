// Package host reads pull requests and reviews from a Git host, and posts statuses and comments to it.
//
// Start with the interfaces [StatusHost] and [Host], and with provider.go, which defines what a kind of host must implement. github.go,
// gitlab.go and gitea.go are the implementations, hosted.go has their shared logic, and plain.go covers Git without a host.
// All requests go through transport.go, which bounds time and size, and maps error responses to the classes in errors.go.
// It also obeys rate limits, and cache.go makes repeated reads conditional.
//
// Responses contain untrusted user content. Their size is bounded, and authorship is taken only from the host's own metadata.
package host

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

// StatusHost is where a repository's commit statuses go: a [Host], or plain Git. It is safe for concurrent use. Errors wrap one of this
// package's Err… values or the context's error.
type StatusHost interface {
	// String names the host in messages: "GitHub at github.com".
	String() string

	// Post replaces the status of a commit in a context. It returns commitstatus.ErrRejected if the status will never be
	// accepted.
	Post(ctx context.Context, s commitstatus.Status) error

	// States returns the state that the host shows for each context of a commit. Plain Git has none.
	States(ctx context.Context, commit string) (map[string]commitstatus.State, error)
}

// Host is a Git host with an API, which also has pull requests, users and protected branches.
type Host interface {
	StatusHost

	// PullRequests lists the open pull requests, sorted by number. Only those into the branch have a BaseCommit. It leaves
	// out those without a head, which cannot be merged.
	PullRequests(ctx context.Context, branch string) ([]PullRequest, error)

	// MergeGroups lists the commits that the merge queue of a branch is checking. Each has the number of the last pull
	// request in it, its own head and ref, and the base; no other field is set.
	MergeGroups(ctx context.Context, branch string) ([]PullRequest, error)

	// UpsertComment creates our comment with the given name on a pull request, or edits it in place if its text differs. It deletes
	// any duplicates.
	UpsertComment(ctx context.Context, number int, sticky StickyComment) error

	// StickyComments returns the comments that UpsertComment has posted on a pull request, by name.
	StickyComments(ctx context.Context, number int) (map[string]Comment, error)

	// Comments lists the comments on a pull request by the time of their last edit, oldest first.
	Comments(ctx context.Context, number int) ([]Comment, error)

	// Role returns a user's permission level in the repository, or None for an unknown user.
	Role(ctx context.Context, user string) (Role, error)

	// Reviews returns each reviewer's latest review, sorted by reviewer.
	Reviews(ctx context.Context, number int) ([]Review, error)

	// TeamMembers returns the direct members of a team: org/team on GitHub and Gitea, or a group's path on GitLab. The error is
	// ErrNotFound or ErrRefused if the team is unknown or hidden.
	TeamMembers(ctx context.Context, team string) ([]string, error)

	// PullRequest returns one pull request, which may be closed or merged. It has no BaseCommit.
	PullRequest(ctx context.Context, number int) (PullRequest, error)

	// Merged returns the pull request that merged a commit into a branch, or ErrNotFound if none did.
	Merged(ctx context.Context, branch, commit string) (PullRequest, error)

	// Retargeted returns when a pull request last got another base branch, or zero if it never did.
	Retargeted(ctx context.Context, number int) (time.Time, error)

	// Protection returns what the branch's protection allows, as far as the credential may see that.
	Protection(ctx context.Context, branch string) (Protection, error)

	// RequiresStatus reports whether a commit can reach the branch only after the status with that context has
	// succeeded. The error is [errors.ErrUnsupported] if the host has no such setting.
	RequiresStatus(ctx context.Context, branch, status string) (bool, error)
}

// API returns h as a [Host], or nil for plain Git.
func API(h StatusHost) Host {
	api, _ := h.(Host)
	return api
}

// HasPullRequests reports whether h is a Git host with an API, rather than plain Git.
func HasPullRequests(h StatusHost) bool { return API(h) != nil }

// PullRequest is a pull request; GitLab calls it a merge request.
type PullRequest struct {
	Number int
	Head   string // commit to be merged, 40 hex digits
	// HeadRef is where the base repository keeps the head, also that of a fork: refs/pull/7/head.
	HeadRef string
	Base    string // branch to merge into
	// BaseCommit is the tip of Base when the list was made.
	BaseCommit string
	// DiffBase is the commit of Base against which the host shows the diff. It stays after the merge. GitLab's lists lack it.
	DiffBase string

	// Closed is set if it was closed or merged. A host may not say who has merged it, or when.
	Closed, Merged bool
	MergedBy       string
	MergedAt       time.Time

	Author string
	Fork   bool   // the head comes from another repository
	URL    string // its web page
	// Updated is the time of the last change, including comments but not all reviews. Its resolution is one second.
	Updated time.Time
}

// Comment is what a user wrote on a pull request.
type Comment struct {
	ID     int64
	Author string
	Body   string
	At     time.Time // when it was made or last edited
	// Edited is true if the comment was edited, so the text may not be Author's: hosts let users with write access edit the
	// comments of administrators.
	Edited bool
}

// Role is what a user may do in a repository.
type Role int

// Each role includes those before it.
const (
	None  Role = iota // also for unknown users
	Read              // GitLab: guest, planner, reporter
	Write             // GitHub: write and maintain; GitLab: developer
	Admin             // GitLab: maintainer and owner; Gitea: admin and owner
)

// Review is a reviewer's latest review of a pull request.
type Review struct {
	Author string
	// Commit is the head that was checked; empty if the host does not say.
	Commit   string
	Approved bool // false: changes were asked for, or the approval was dismissed
	At       time.Time
	// ByBot is set if the host says that Author is no person.
	ByBot bool
}

// Equal reports whether two reviews are the same.
func (r Review) Equal(other Review) bool {
	return r.Author == other.Author && r.Commit == other.Commit && r.Approved == other.Approved && r.At.Equal(other.At) && r.ByBot == other.ByBot
}

// Kind is a type of Git host, such as GitHub.
type Kind string

// The kinds of Git host.
const (
	GitHub Kind = "github" // github.com and GitHub Enterprise
	GitLab Kind = "gitlab" // gitlab.com and self-managed GitLab
	Gitea  Kind = "gitea"  // Gitea and Forgejo, as on codeberg.org
	Git    Kind = "git"    // no host API: statuses are Git notes, and there are no pull requests
)

// Config identifies a Git host and the credentials for it.
type Config struct {
	// Repository is the address that Git uses: a path, or a file, https or ssh URL.
	Repository string
	// Kind is the type of host. If it is empty, it is detected from Repository, which works only for the public hosts.
	Kind Kind
	// URL is the host's web address, if it is not that of the repository: https://git.example.com/gitea.
	URL string

	// TokenFile holds an access token and is read anew for each request, so that it may be rotated.
	TokenFile string
	// App authenticates as a GitHub App instead of with a token.
	App App

	// Notes posts the statuses if the kind is Git.
	Notes commitstatus.Poster
	// Transport, if set, replaces the network.
	Transport http.RoundTripper
}

// Locate returns the kind of the repository's host, and the repository's path there, such as owner/name.
func Locate(cfg Config) (kind Kind, path string, err error) {
	addr, err := resolveAddress(cfg)
	if err != nil {
		return "", "", err
	}
	return addr.kind, addr.path, nil
}

// Open returns the host for cfg, which may be plain Git. It makes no request.
func Open(cfg Config) (StatusHost, error) {
	addr, err := resolveAddress(cfg)
	if err != nil {
		return nil, err
	}
	if addr.kind == Git {
		return plainGit{Poster: cfg.Notes}, nil
	}

	addr.transport = cfg.Transport
	cred, err := cfg.newCredential(addr)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	client, err := addr.provider.newForge(addr, cred)
	if err != nil {
		return nil, fmt.Errorf("create a client for %s: %w", addr, err)
	}
	return hostedRepo{address: addr, forge: client}, nil
}

// OpenAPI is like [Open], but fails for plain Git.
func OpenAPI(cfg Config) (Host, error) {
	h, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	if !HasPullRequests(h) {
		return nil, ErrNoPullRequests
	}
	return API(h), nil
}
