package kopsspec

import (
	"iter"
	"strings"
)

// longestTypo bounds the work on a hostile name; the longest field of kops has 46 letters.
const longestTypo = 64

// fewEdits are a slip of the pen; with more of them, a front that was left out is likelier.
const fewEdits = 2

// Nearest finds the name that was probably meant: the same letters in another case, few edits away, or
// with a front that was left out (members for etcdMembers).
func Nearest(name string, known iter.Seq[string]) (string, bool) {
	if len(name) > longestTypo {
		return "", false
	}
	best := ""
	bestDistance := (len(name)+2)/3 + 1
	whole := ""
	for k := range known {
		if strings.EqualFold(k, name) {
			return k, true
		}
		if len(name) > 3 && strings.HasSuffix(strings.ToLower(k), strings.ToLower(name)) && (whole == "" || shorter(k, whole)) {
			whole = k
		}
		if d := len(k) - len(name); d > bestDistance || -d > bestDistance {
			continue
		}
		if d := distance(strings.ToLower(name), strings.ToLower(k)); d < bestDistance || d == bestDistance && best != "" && k < best {
			best = k
			bestDistance = d
		}
	}
	if best == "" || whole != "" && bestDistance > fewEdits {
		best = whole
	}
	return best, best != ""
}

func shorter(a, b string) bool { return len(a) < len(b) || len(a) == len(b) && a < b }

// distance is the Levenshtein distance in bytes; field names are ASCII.
func distance(a, b string) int {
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
