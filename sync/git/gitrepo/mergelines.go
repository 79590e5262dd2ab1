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

// mergeLines applies the changes of both sides to their ancestor. As in Git, different changes conflict unless an unchanged
// line separates them; it is false then.
func mergeLines(ancestor, base, head string, deadline time.Time) (string, bool) {
	if max(strings.Count(ancestor, "\n"), strings.Count(base, "\n"), strings.Count(head, "\n")) > maxMergeLines {
		return "", false
	}
	hunks := append(diffLines(ancestor, base, deadline), diffLines(ancestor, head, deadline)...)
	slices.SortFunc(hunks, func(a, b hunk) int { return a.start - b.start })
	var merged strings.Builder
	done := 0
	for i, h := range slices.Compact(hunks) {
		if i > 0 && h.start <= done {
			return "", false
		}
		merged.WriteString(ancestor[done:h.start] + h.text)
		done = h.end
	}
	return merged.String() + ancestor[done:], true
}

// diffLines returns larger hunks than necessary once the deadline has passed.
func diffLines(from, to string, deadline time.Time) []hunk {
	var hunks []hunk
	at := 0
	for _, d := range diff.DoWithTimeout(from, to, max(time.Until(deadline), time.Millisecond)) {
		if d.Type == diffmatchpatch.DiffEqual {
			at += len(d.Text)
			continue
		}
		if len(hunks) == 0 || hunks[len(hunks)-1].end != at {
			hunks = append(hunks, hunk{start: at, end: at})
		}
		if last := &hunks[len(hunks)-1]; d.Type == diffmatchpatch.DiffInsert {
			last.text += d.Text
		} else {
			at += len(d.Text)
			last.end = at
		}
	}
	return hunks
}
