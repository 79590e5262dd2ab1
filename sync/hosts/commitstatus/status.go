// Package commitstatus answers one question: how does the person who pushed a commit learn what became of it?
//
// Start with [Status] and [Poster]. Posters wrap each other. A [Spool] keeps what could not be posted yet, leaves out
// what was posted already, and bounds the rate (pace.go). Behind it is the place to post to: a Git host (package host),
// or the Git notes of a plain repository (notes.go).
package commitstatus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// State is one of the four states that every Git host knows.
type State string

// A problem the user can fix is Failure; trouble with AWS or with us is Error.
const (
	Pending State = "pending"
	Success State = "success"
	Failure State = "failure"
	Error   State = "error"
)

// MaxDescription is the limit of GitHub, the tightest of the hosts.
// https://docs.github.com/en/rest/commits/statuses
const MaxDescription = 140

// Status is the latest word on one commit in one context.
type Status struct {
	Commit      string    `json:"commit"`  // 40 hex digits
	Context     string    `json:"context"` // stable name, e.g. quorate/apply/ha.example.com; no spaces
	State       State     `json:"state"`
	Description string    `json:"description"` // one line; cut at a word to 140 characters when posted
	URL         string    `json:"url,omitempty"`
	At          time.Time `json:"at"` // when it became true; set when posted if zero

	// First says that the status is posted only if none was before, for this commit and context. A service that starts
	// again checks commits that have a result already, and must not take that back meanwhile.
	First bool `json:"first,omitempty"`
	// MergeCheck says that the status decides whether a pull request may be merged.
	MergeCheck bool `json:"mergeCheck,omitempty"`
}

// ErrRejected says that a status will never be accepted as it is: trying it again is of no use.
var ErrRejected = errors.New("the status is not accepted")

// ErrTooSoon says that the text of a pending status cannot be replaced yet. A [Spool] posts it later.
var ErrTooSoon = errors.New("the pending status was replaced a moment ago")

// Poster makes a status visible. Posting the same commit and context again replaces what stood
// there. An error means that it may not be visible; posting again is always allowed.
type Poster interface {
	Post(ctx context.Context, s Status) error
}

// A BatchPoster can post several statuses of one commit in one request, all or none.
type BatchPoster interface {
	Poster
	PostAll(ctx context.Context, statuses []Status) error
}

// key is what a later status replaces an earlier one by.
type key struct{ commit, context string }

func (s Status) key() key { return key{s.Commit, s.Context} }

// same says that the two would be displayed alike.
func (s Status) same(other Status) bool {
	s.At = time.Time{}
	other.At = time.Time{}
	s.First = false
	other.First = false
	return s == other
}

// Normal is the status as it is posted; one that cannot be is ErrRejected.
func (s Status) Normal() (Status, error) {
	if s.Context == "" || strings.ContainsFunc(s.Context, unicode.IsSpace) || s.Context != printable.Line(s.Context) {
		return s, fmt.Errorf("%w: context %q must be one printable word", ErrRejected, s.Context)
	}
	if len(s.Commit) != 40 || strings.Trim(s.Commit, "0123456789abcdef") != "" {
		return s, fmt.Errorf("%w: %q is not a commit hash", ErrRejected, s.Commit)
	}
	switch s.State {
	case Pending, Success, Failure, Error:
	default:
		return s, fmt.Errorf("%w: state %q is not one of pending, success, failure, error", ErrRejected, s.State)
	}
	if strings.ContainsFunc(s.URL, unicode.IsSpace) || s.URL != printable.Line(s.URL) {
		return s, fmt.Errorf("%w: URL %q must be one printable word", ErrRejected, s.URL)
	}
	s.Description = printable.Shorten(s.Description, MaxDescription)
	if s.At.IsZero() {
		s.At = time.Now()
	}
	s.At = s.At.UTC().Truncate(time.Second)
	return s, nil
}

// The least room for the cause beside a remedy, in characters. An ID to confirm is worth more than other remedies.
const minCause, minCauseBesideID = 50, 20

// Describe is a condition as the description of a status: the cause, the remedy and the code, in that order. If that is too
// long, the texts in omit are left out first. A remedy is never cut; it gives way to the command that prints it.
func Describe(why condition.Condition, omit ...string) string {
	if why.Code == "" {
		return why.String()
	}
	code := fmt.Sprintf(" [%s]", why.Code)
	room := MaxDescription - len(code)
	fits := func(text string) bool { return utf8.RuneCountInString(text) <= room }
	if fits(why.WithRemedy()) {
		return why.WithRemedy() + code
	}
	why = why.Shorten()
	cause := why.Cause()
	remedy := why.Remedy()
	isCutProblem := why.Who == condition.Author && !fits(cause) // its remedy says where to read the rest
	if !strings.Contains(why.WithRemedy(), remedy) && !isCutProblem {
		remedy = ""
	}
	for _, optional := range omit {
		if len(optional) > 1 && !fits(joinRemedy(cause, remedy)) {
			cause = strings.ReplaceAll(cause, optional, "")
		}
	}
	if fits(joinRemedy(cause, remedy)) || remedy == "" {
		return printable.Shorten(joinRemedy(cause, remedy), room) + code
	}
	least := minCause + prefixLength(why, omit)
	if strings.Contains(remedy, "quorate.dev/confirm") {
		least = minCauseBesideID
	}
	if utf8.RuneCountInString(joinRemedy("", remedy)) > room-least {
		remedy = "run quorate check"
	}
	return joinRemedy(printable.Shorten(cause, room-utf8.RuneCountInString(joinRemedy("", remedy))), remedy) + code
}

// prefixLength counts the characters that come before the cause itself, such as the name of a resource.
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
	return 0 // no room would be enough
}

func joinRemedy(cause, remedy string) string {
	if remedy == "" {
		return cause
	}
	return strings.TrimSuffix(cause, ".") + "; " + remedy
}
