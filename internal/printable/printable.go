// Package printable answers: how is untrusted text made safe to display?
//
// File names, commit messages, AWS tags and responses of Git hosts can contain newlines that forge a log line, terminal
// escape sequences, and invisible or bidirectional characters. Filter such text here before it reaches a log, a status, a
// comment, a page or a terminal. Start with [Line].
package printable

import (
	"fmt"
	"strings"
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

// Some joins the first of several things, and tells how many more there are.
func Some(things []string, most int, separator string) string {
	text := strings.Join(things[:min(most, len(things))], separator)
	if more := len(things) - most; more > 0 {
		text += fmt.Sprintf("%sand %d more", strings.TrimPrefix(separator, ","), more)
	}
	return text
}
