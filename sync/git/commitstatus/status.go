// Package commitstatus posts commit statuses, which tell authors what happened to their commits.
//
// Start with [Status] and [Poster]. Posters wrap each other. A [Sender] hands statuses to the outbox, drops duplicates
// and limits the rate (entry.go). It wraps the destination: a Git host (package host), or the Git notes of a plain repository
// (notes.go).
package commitstatus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/printable"
)

// State is one of the four states that every Git host knows.
type State string

// Failure is for a problem that the user can fix. Error is for a problem with AWS or with Quorate.
const (
	Pending State = "pending"
	Success State = "success"
	Failure State = "failure"
	Error   State = "error"
)

// MaxDescription is the limit of GitHub, the tightest of the hosts.
// https://docs.github.com/en/rest/commits/statuses
const MaxDescription = 140

// Status is the status of one commit in one context.
type Status struct {
	Commit      string    `json:"commit"`  // 40 hex digits
	Context     string    `json:"context"` // stable name, e.g. quorate/apply/ha.example.com; no spaces
	State       State     `json:"state"`
	Description string    `json:"description"` // one line; cut at a word to 140 characters when posted
	URL         string    `json:"url,omitempty"`
	At          time.Time `json:"at"` // when it became true; set when posted if zero

	// First, if set, posts the status only if this commit and context have none yet. A restarted service checks commits that
	// already have a result, and must not reset that result meanwhile.
	First bool `json:"first,omitempty"`
	// MergeCheck is true if the status decides whether a pull request may be merged.
	MergeCheck bool `json:"mergeCheck,omitempty"`
	// Pipeline is set for a merge check on GitLab.
	Pipeline Pipeline `json:"pipeline,omitzero"`
}

// A Pipeline is the GitLab pipeline that decides whether a merge request may be merged. A status counts only as one of its jobs.
type Pipeline struct {
	MergeRequest int `json:"mergeRequest"`
	// ID is zero if there is no pipeline yet. The status then creates one for Ref.
	ID int64 `json:"id,omitempty"`
	// Ref is empty if the pipeline belongs to a fork, where no status can be posted.
	Ref string `json:"ref,omitempty"`
	// Commit is what the pipeline runs on: the head, or its merge with the base. It is empty if ID is zero.
	Commit string `json:"commit,omitempty"`
}

// ErrRejected means that a status will never be accepted, so it must not be retried.
var ErrRejected = errors.New("the status is not accepted")

// ErrTooSoon means that the text of a pending status cannot be replaced yet. A [Sender] posts it later.
var ErrTooSoon = errors.New("the pending status was replaced a moment ago")

// Poster publishes a status, replacing any earlier one for the same commit and context. After an error the status may or may
// not be visible. It is always safe to post again.
type Poster interface {
	Post(ctx context.Context, s Status) error
}

// A BatchPoster can post several statuses of one commit in one request, all or none.
type BatchPoster interface {
	Poster
	PostAll(ctx context.Context, statuses []Status) error
}

// key identifies a status. A later status replaces an earlier one with the same key.
type key struct {
	commit, context string
	// mergeRequest is set on GitLab, where merge requests with the same head do not share their statuses.
	mergeRequest int
}

func (k key) String() string { return k.commit + " " + k.context + " " + strconv.Itoa(k.mergeRequest) }

func (s Status) key() key {
	return key{commit: s.Commit, context: s.Context, mergeRequest: s.Pipeline.MergeRequest}
}

// isEquivalent reports whether two statuses are equal apart from At and First.
func (s Status) isEquivalent(other Status) bool {
	s.At = time.Time{}
	other.At = time.Time{}
	s.First = false
	other.First = false
	return s == other
}

// Normalize validates the status, shortens its description, and sets At to whole seconds in UTC. It returns ErrRejected if the
// status is invalid.
func (s Status) Normalize() (Status, error) {
	if s.Context == "" || !isPrintableWord(s.Context) {
		return s, fmt.Errorf("%w: context %q must be one printable word", ErrRejected, s.Context)
	}
	if !isCommitHash(s.Commit) {
		return s, fmt.Errorf("%w: %q is not a commit hash", ErrRejected, s.Commit)
	}
	if !slices.Contains([]State{Pending, Success, Failure, Error}, s.State) {
		return s, fmt.Errorf("%w: state %q is not one of pending, success, failure, error", ErrRejected, s.State)
	}
	if !isPrintableWord(s.URL) {
		return s, fmt.Errorf("%w: URL %q must be one printable word", ErrRejected, s.URL)
	}

	s.Description = printable.Shorten(strings.Map(replaceEmoji, s.Description), MaxDescription)
	if s.At.IsZero() {
		s.At = time.Now()
	}
	s.At = s.At.UTC().Truncate(time.Second)
	return s, nil
}

func isCommitHash(text string) bool {
	const hashLength = 40
	return len(text) == hashLength && strings.Trim(text, "0123456789abcdef") == ""
}

func isPrintableWord(text string) bool {
	return !strings.ContainsFunc(text, unicode.IsSpace) && text == printable.Line(text)
}

// replaceEmoji replaces the characters that take four bytes, because GitHub rejects a status that has one.
func replaceEmoji(r rune) rune {
	if utf8.RuneLen(r) == utf8.UTFMax {
		return '?'
	}
	return r
}
