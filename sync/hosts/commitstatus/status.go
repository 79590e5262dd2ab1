// Package commitstatus posts commit statuses, which tell authors what happened to their commits.
//
// Start with [Status] and [Poster]. Posters wrap each other. A [Spool] queues what could not be posted yet, drops duplicates
// and limits the rate (pace.go). It wraps the destination: a Git host (package host), or the Git notes of a plain repository
// (notes.go).
package commitstatus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate/condition"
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
}

// ErrRejected means that a status will never be accepted, so it must not be retried.
var ErrRejected = errors.New("the status is not accepted")

// ErrTooSoon means that the text of a pending status cannot be replaced yet. The queue in front of the Git host ([Spool])
// posts it later.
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
type key struct{ commit, context string }

func (s Status) key() key { return key{commit: s.Commit, context: s.Context} }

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
	if len(s.Commit) != 40 || strings.Trim(s.Commit, "0123456789abcdef") != "" {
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

func isPrintableWord(text string) bool {
	return !strings.ContainsFunc(text, unicode.IsSpace) && text == printable.Line(text)
}

// The minimum number of characters kept for the cause when there is a remedy. A remedy with an ID that the user must copy into
// the annotation quorate.dev/confirm is more important than others, so it may take more space.
const minCause, minCauseBesideID = 50, 20

// Describe formats why a cluster waits or has failed as a status description: the cause, what the user can do about it (the
// remedy), and the code. If that is too long, the texts in omit are removed first. A remedy is never truncated. If it does not
// fit, it is replaced by the command that prints it.
func Describe(why condition.Condition, omit ...string) string {
	if !why.IsSet() {
		return why.String()
	}

	code := fmt.Sprintf(" [%s]", why.Code)
	available := MaxDescription - len(code)
	fits := func(text string) bool { return utf8.RuneCountInString(text) <= available }
	if fits(why.WithRemedy()) {
		return why.WithRemedy() + code
	}

	why = why.Shorten()
	cause := why.Cause()
	remedy := cmp.Or(why.OverrideHint(), why.Remedy())                // there is no room for both
	isTruncatedProblem := why.Who == condition.Author && !fits(cause) // its remedy says where to read the rest
	if !strings.Contains(why.WithRemedy(), remedy) && !isTruncatedProblem {
		remedy = ""
	}

	for _, optional := range omit {
		if len(optional) > 1 && !fits(joinRemedy(cause, remedy)) {
			cause = strings.ReplaceAll(cause, optional, "")
		}
	}
	if fits(joinRemedy(cause, remedy)) || remedy == "" {
		return printable.Shorten(joinRemedy(cause, remedy), available) + code
	}

	minCauseLength := minCause + prefixLength(why, omit)
	if strings.Contains(remedy, "quorate.dev/confirm") {
		minCauseLength = minCauseBesideID
	}
	if roomBeside(remedy, available) < minCauseLength {
		remedy = "run quorate check"
	}

	cause = printable.Shorten(cause, roomBeside(remedy, available))
	return joinRemedy(cause, remedy) + code
}

// roomBeside returns how many of the available characters a remedy leaves for the cause.
func roomBeside(remedy string, available int) int {
	return available - utf8.RuneCountInString(joinRemedy("", remedy))
}

// prefixLength counts the characters before the cause itself, such as the name of a resource. It returns 0 for a prefix that
// is too long to reserve space for.
func prefixLength(why condition.Condition, omit []string) int {
	prefix := why.Before
	for _, optional := range omit {
		if len(optional) > 1 {
			prefix = strings.ReplaceAll(prefix, optional, "")
		}
	}
	if length := utf8.RuneCountInString(prefix); length < minCause {
		return length
	}
	return 0
}

func joinRemedy(cause, remedy string) string {
	if remedy == "" {
		return cause
	}
	return strings.TrimSuffix(cause, ".") + "; " + remedy
}

// replaceEmoji replaces the characters that take four bytes, because GitHub rejects a status that has one.
func replaceEmoji(r rune) rune {
	if utf8.RuneLen(r) == utf8.UTFMax {
		return '?'
	}
	return r
}
