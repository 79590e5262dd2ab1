// Package printable answers: how is untrusted text made safe to display?
//
// File names, commit messages, AWS tags and responses of Git hosts can contain newlines that forge a log line, terminal
// escape sequences, and invisible or bidirectional characters. Filter such text here before it reaches a log, a status, a
// comment, a page or a terminal. Start with [Line]. [Duration], [Count] and [Some] format durations, numbers and lists.
package printable

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Rune reports whether a character can be seen and stays in its place; the space is the only white space that does.
func Rune(c rune) bool { return unicode.IsPrint(c) && c != utf8.RuneError }

// Line makes one line: each run of white space becomes one space, and what is not printable is left out.
func Line(text string) string { return Keep(strings.Join(strings.Fields(text), " ")) }

// Keep leaves out what is not printable, newlines among it, and leaves spaces as they are.
func Keep(text string) string {
	return strings.Map(func(c rune) rune {
		if Rune(c) {
			return c
		}
		return -1
	}, text)
}

// Shorten makes one line of at most limit characters, cutting at a word and showing the cut as …
func Shorten(text string, limit int) string {
	text = Line(text)
	if utf8.RuneCountInString(text) <= limit {
		return text
	}
	kept := string([]rune(text)[:limit-1])
	// A text without a space in its second half is cut in the word rather than to almost nothing.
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

// Some joins the first of several things, and tells how many more there are.
func Some[T any](things []T, most int, separator string) string {
	var names []string
	for _, thing := range things[:min(most, len(things))] {
		names = append(names, fmt.Sprint(thing))
	}
	text := strings.Join(names, separator)
	if more := len(things) - most; more > 0 {
		text += strings.TrimPrefix(separator, ",") + More(more)
	}
	return text
}

// More ends a list of which n things are left out.
func More(n int) string { return fmt.Sprintf("and %d more", n) }

// Count is "1 instance" or "2 instances". Give the plural only where an s does not make it.
func Count(n int, one string, plural ...string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, cmp.Or(cmp.Or(plural...), one+"s"))
}

const day = 24 * time.Hour

// Duration is a length of time to the second: "40 s", "36 h 10 min", "3 days".
func Duration(d time.Duration) string {
	d = d.Round(time.Second)
	var parts []string
	for i, unit := range []time.Duration{day, time.Hour, time.Minute, time.Second} {
		if n := d / unit; n > 1 || n == 1 && unit != day {
			parts = append(parts, fmt.Sprintf("%d %s", n, []string{"days", "h", "min", "s"}[i]))
			d %= unit
		}
	}
	return cmp.Or(strings.Join(parts, " "), "0 s")
}

// Age is a [Duration] without the units that are too small to matter.
func Age(d time.Duration) string {
	if d >= 2*day {
		d = d.Truncate(day)
	}
	return Duration(cmp.Or(d.Truncate(time.Minute), d))
}

// Bytes is a size in GiB with one decimal, or in whole MiB or KiB.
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
var dialStep = regexp.MustCompile(`\b(Get|Post) "[^"]*": |\b(dial|read|write|socks connect) tcp[46]?( \S+)?: |\b(connect|read|write): |\bunknown error `)

// WithoutDialErrors leaves only the reason of each failed connection in a text, such as "connection refused".
func WithoutDialErrors(text string) string { return dialStep.ReplaceAllString(text, "") }
