package commitstatus

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// The minimum number of characters kept for the cause when there is a remedy. A remedy with an ID that the user must copy into
// the annotation quorate.dev/confirm is more important than others, so it may take more space.
const (
	minCause         = 50
	minCauseBesideID = 20
)

// Describe formats why a cluster waits or has failed as a status description: the cause, what the user can do about it (the
// remedy), and the code. If that is too long, the URL of a page gives way to its path, and then the texts in omit are removed.
// A remedy is never truncated. If it does not fit, it is replaced by the command that prints it.
func Describe(why condition.Condition, omit ...string) string {
	if !why.IsSet() {
		return why.String()
	}

	code := fmt.Sprintf(" [%s]", why.Code)
	available := MaxDescription - len(code)
	fits := func(text string) bool { return utf8.RuneCountInString(text) <= available }
	for _, whole := range []string{why.WithRemedy(), printable.ShortenPageURLs(why.WithRemedy())} {
		if fits(whole) {
			return whole + code
		}
	}

	why = why.Shorten()
	cause := printable.ShortenPageURLs(why.Cause())
	remedy := cmp.Or(why.OverrideHint(), why.Remedy())                // there is no room for both
	isTruncatedProblem := why.Who == condition.Author && !fits(cause) // its remedy says where to read the rest
	if !strings.Contains(why.WithRemedy(), remedy) && !isTruncatedProblem {
		remedy = ""
	}
	remedy = printable.ShortenPageURLs(remedy)

	for _, optional := range omit {
		if isOmittable(optional) && !fits(joinRemedy(cause, remedy)) {
			cause = strings.ReplaceAll(cause, optional, "")
		}
	}

	// The cause of a chain of errors is at its end.
	for why.Is(condition.RequestFailed) && !fits(joinRemedy(cause, remedy)) && strings.Contains(cause, ": ") {
		_, cause, _ = strings.Cut(cause, ": ")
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
		if isOmittable(optional) {
			prefix = strings.ReplaceAll(prefix, optional, "")
		}
	}
	if length := utf8.RuneCountInString(prefix); length < minCause {
		return length
	}
	return 0
}

// isOmittable reports whether text may be removed from a description. A single character would match in unrelated places.
func isOmittable(text string) bool { return len(text) > 1 }

func joinRemedy(cause, remedy string) string {
	if remedy == "" {
		return cause
	}
	return strings.TrimSuffix(cause, ".") + "; " + remedy
}
