// Package pathpattern matches repository paths against glob patterns, at a bounded cost.
//
// Any user who can push can write such patterns, and doublestar's matching time doubles with each {a,b} group. [Check] rejects
// patterns that would be too expensive.
package pathpattern

import (
	"errors"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Limits of a pattern. Within both, matching takes milliseconds at most.
const (
	maxLength = 500
	maxGroups = 2
)

// Check returns an error if the pattern is invalid or too expensive. The error's text is meant to follow the pattern, as in
// "PATTERN is too long …".
func Check(pattern string) error {
	switch {
	case pattern == "" || strings.HasPrefix(pattern, "/") || !doublestar.ValidatePattern(pattern):
		return errors.New("is not a valid pattern; write a path from the root of the repository, such as clusters/prod/**")
	case len(pattern) > maxLength:
		return errors.New("is too long; write several shorter patterns")
	case strings.Count(pattern, "{") > maxGroups:
		return errors.New("has more than two groups of alternatives; write several patterns")
	}
	return nil
}

// Match reports whether the pattern matches the path. A pattern that [Check] rejects matches nothing.
func Match(pattern, path string) bool {
	return Check(pattern) == nil && doublestar.MatchUnvalidated(pattern, path)
}
