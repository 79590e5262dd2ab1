package kopsspec

import (
	"iter"
	"strings"
)

// maxTypoLength bounds the work on a hostile name. kops's longest field name has 46 letters.
const maxTypoLength = 64

// maxTypoEdits is the largest edit distance that is likely to be a typo. Beyond it, an omitted prefix is more likely.
const maxTypoEdits = 2

// SuggestName returns the known name that was probably meant, and reports whether there is one. A candidate differs from name
// only in case, by a few edits, or by a prefix that name omits (members for etcdMembers).
func SuggestName(name string, known iter.Seq[string]) (string, bool) {
	if len(name) > maxTypoLength {
		return "", false
	}

	best := ""
	bestDistance := (len(name)+2)/3 + 1 // a candidate may have one edit for every three letters
	suffixMatch := ""
	for candidate := range known {
		if strings.EqualFold(candidate, name) {
			return candidate, true
		}

		endsWithName := len(name) > 3 && strings.HasSuffix(strings.ToLower(candidate), strings.ToLower(name))
		if endsWithName && (suffixMatch == "" || isShorter(candidate, suffixMatch)) {
			suffixMatch = candidate
		}

		// The edit distance is at least the difference in length.
		if lengthDiff := len(candidate) - len(name); lengthDiff > bestDistance || -lengthDiff > bestDistance {
			continue
		}
		distance := editDistance(strings.ToLower(name), strings.ToLower(candidate))
		winsTie := distance == bestDistance && best != "" && candidate < best
		if distance < bestDistance || winsTie {
			best = candidate
			bestDistance = distance
		}
	}

	if best == "" || (suffixMatch != "" && bestDistance > maxTypoEdits) {
		best = suffixMatch
	}
	return best, best != ""
}

// isShorter reports whether a is shorter than b. It breaks ties alphabetically.
func isShorter(a, b string) bool { return len(a) < len(b) || (len(a) == len(b) && a < b) }

// editDistance returns the Levenshtein distance in bytes; field names are ASCII.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost = 1 + min(diagonal, row[j], row[j+1])
			}
			diagonal = row[j+1]
			row[j+1] = cost
		}
	}
	return row[len(b)]
}
