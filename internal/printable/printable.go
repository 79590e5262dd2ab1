// Package printable sanitizes untrusted text for display, and formats values for messages.
//
// File names, commit messages, AWS tags and responses of Git hosts can contain newlines that forge a log line, terminal
// escape sequences, and invisible or bidirectional characters. Filter such text here before it reaches a log, a status, a
// comment, a page or a terminal. Start with [Line]. [Duration], [Count] and [JoinFirst] format durations, numbers and lists.
package printable

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// IsPrintable reports whether a character is safe to display. The ASCII space is the only white space that is.
func IsPrintable(c rune) bool { return unicode.IsPrint(c) && c != utf8.RuneError }

// Line returns the text as one line. Each run of white space becomes one space, and unprintable characters are removed.
func Line(text string) string { return StripUnprintable(strings.Join(strings.Fields(text), " ")) }

// StripUnprintable removes unprintable characters, including newlines. Unlike [Line], it does not collapse spaces.
func StripUnprintable(text string) string {
	return strings.Map(func(c rune) rune {
		if IsPrintable(c) {
			return c
		}
		return -1
	}, text)
}

// Shorten returns the text as one line of at most limit characters. It truncates at a word boundary and appends "…".
func Shorten(text string, limit int) string {
	text = Line(text)
	if utf8.RuneCountInString(text) <= limit {
		return text
	}

	kept := string([]rune(text)[:limit-1])
	// If the second half has no space, truncate inside the word rather than drop most of the text.
	if space := strings.LastIndexByte(kept, ' '); space > len(kept)/2 {
		kept = kept[:space]
	}
	return strings.TrimRight(kept, " ,;:–-") + "…"
}

// WithoutURL drops the URL that net/http puts in front of its errors: its user name or path may be a secret.
func WithoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}

// JoinFirst joins the first limit items with the separator. If there are more, it appends "and N more".
func JoinFirst[T any](items []T, limit int, separator string) string {
	var names []string
	for _, item := range items[:min(limit, len(items))] {
		names = append(names, fmt.Sprint(item))
	}

	text := strings.Join(names, separator)
	if more := len(items) - limit; more > 0 {
		text += strings.TrimPrefix(separator, ",") + AndMore(more)
	}
	return text
}

// List joins names with commas, for a sentence that must stay short in a cluster of any size. It names ten, and counts the rest.
func List(names []string) string { return JoinFirst(names, 10, ", ") }

// JoinWithAnd lists words as in "a, b and c".
func JoinWithAnd(words []string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// AndMore returns "and N more", for the end of a truncated list.
func AndMore(n int) string { return fmt.Sprintf("and %d more", n) }

// Count returns a number with its noun, such as "1 instance" or "2 instances". Give plural only if it is not singular + "s".
func Count(n int, singular string, plural ...string) string {
	if n == 1 {
		return "1 " + singular
	}

	noun := singular + "s"
	if len(plural) > 0 && plural[0] != "" {
		noun = plural[0]
	}
	return fmt.Sprintf("%d %s", n, noun)
}

const day = 24 * time.Hour

// durationUnits are the units of [Duration], longest first. A unit is used only if it fits at least leastCount times.
var durationUnits = []struct {
	name       string
	length     time.Duration
	leastCount int64
}{
	{name: "days", length: day, leastCount: 2},
	{name: "h", length: time.Hour, leastCount: 1},
	{name: "min", length: time.Minute, leastCount: 1},
	{name: "s", length: time.Second, leastCount: 1},
}

// Duration formats a duration, rounded to seconds: "40 s", "36 h 10 min", "3 days". Days are used from 48 hours on.
func Duration(d time.Duration) string {
	left := d.Round(time.Second)

	var parts []string
	for _, unit := range durationUnits {
		if count := int64(left / unit.length); count >= unit.leastCount {
			parts = append(parts, fmt.Sprintf("%d %s", count, unit.name))
			left %= unit.length
		}
	}

	if len(parts) == 0 {
		return "0 s"
	}
	return strings.Join(parts, " ")
}

// Age formats a duration like [Duration], but drops the seconds from one minute on, and everything but the days from two days
// on.
func Age(d time.Duration) string {
	switch {
	case d >= 2*day:
		return Duration(d.Truncate(day))
	case d >= time.Minute:
		return Duration(d.Truncate(time.Minute))
	default:
		return Duration(d)
	}
}

// Bytes formats a size in GiB with one decimal, or in whole MiB or KiB.
func Bytes(n int64) string {
	switch {
	case n >= 1<<30:
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	case n >= 1<<20:
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d KiB", n>>10)
}

// dialStep matches what net/http, net and the SOCKS client put before the reason why a connection failed.
var dialStep = regexp.MustCompile(strings.Join([]string{
	`\b(Get|Post) "[^"]*": `,
	`\b(dial|read|write|socks connect) tcp[46]?( \S+)?: `,
	`\b(connect|read|write): `,
	`\bunknown error `,
}, "|"))

// WithoutDialErrors strips the URL and address prefixes from connection errors in a text, and leaves only the cause, such as
// "connection refused".
func WithoutDialErrors(text string) string { return dialStep.ReplaceAllString(text, "") }

// ShortHash returns the first digits of a commit's hash, as messages show it.
func ShortHash(commit string) string { return fmt.Sprintf("%.10s", commit) }
