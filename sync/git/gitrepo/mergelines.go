package gitrepo

import (
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/utils/diff"
	"github.com/sergi/go-diff/diffmatchpatch"
)

// maxMergeLines keeps the diff library within its range: it maps each distinct line to a rune.
const maxMergeLines = 25_000

// A hunk replaces the bytes from start to end of the common ancestor, which are whole lines.
type hunk struct {
	start, end int
	text       string
}

// mergeLines applies the changes of both sides to their ancestor. It returns false for a conflict or too many lines. As in
// Git, different changes conflict unless an unchanged line separates them.
func mergeLines(ancestor, base, head string, deadline time.Time) (string, bool) {
	for _, text := range []string{ancestor, base, head} {
		if strings.Count(text, "\n") > maxMergeLines {
			return "", false
		}
	}

	hunks := append(diffLines(ancestor, base, deadline), diffLines(ancestor, head, deadline)...)
	slices.SortFunc(hunks, func(a, b hunk) int { return a.start - b.start })
	hunks = slices.Compact(hunks) // a change that both sides made is applied once

	var merged strings.Builder
	done := 0
	for i, next := range hunks {
		if i > 0 && next.start <= done {
			return "", false
		}
		merged.WriteString(ancestor[done:next.start] + next.text)
		done = next.end
	}
	return merged.String() + ancestor[done:], true
}

// diffLines returns the hunks that turn from into to. After the deadline they may be larger than necessary.
func diffLines(from, to string, deadline time.Time) []hunk {
	timeout := max(time.Until(deadline), time.Millisecond) // zero would mean no limit

	var hunks []hunk
	offset := 0
	for _, part := range diff.DoWithTimeout(from, to, timeout) {
		if part.Type == diffmatchpatch.DiffEqual {
			offset += len(part.Text)
			continue
		}

		if len(hunks) == 0 || hunks[len(hunks)-1].end != offset {
			hunks = append(hunks, hunk{start: offset, end: offset})
		}
		last := &hunks[len(hunks)-1]
		if part.Type == diffmatchpatch.DiffInsert {
			last.text += part.Text
		} else {
			offset += len(part.Text)
			last.end = offset
		}
	}
	return hunks
}
