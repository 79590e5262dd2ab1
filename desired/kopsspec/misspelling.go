package kopsspec

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
)

// Corrections maps the position of each misspelled key to the key that was meant; see [Problem.Meant].
type Corrections map[Position]string

// correctKeys applies d.corrections to v and to the values inside it. If a mapping has the key that was meant too, the misspelled
// one is dropped.
func (d *decoder) correctKeys(v *value) {
	if len(d.corrections) == 0 {
		return
	}

	for _, item := range v.items {
		d.correctKeys(item)
	}

	present := map[string]bool{}
	for _, entry := range v.fields {
		present[entry.key] = true
	}

	var corrected []field
	for _, entry := range v.fields {
		if meant, isMisspelled := d.corrections[d.positionOfKey(entry)]; isMisspelled {
			if present[meant] {
				continue
			}
			present[meant] = true
			entry.key = meant
		}

		d.correctKeys(entry.value)
		corrected = append(corrected, entry)
	}
	v.fields = corrected
}

func (d *decoder) positionOfKey(entry field) Position {
	return Position{File: d.file, Line: entry.line, Column: entry.column}
}

// reportMisspelledTypeKeys adds an error if a kops document has misspelled the key apiVersion or kind, and reports whether it has. No
// schema can find these two, because they select the schema.
func (d *decoder) reportMisspelledTypeKeys(root *value) bool {
	version, hasVersion := root.findSimilar("apiVersion")
	kind, hasKind := root.findSimilar("kind")
	if !hasVersion || !hasKind || !isKopsAPIVersion(version.value.text) {
		return false
	}

	found := false
	for meant, entry := range map[string]field{"apiVersion": version, "kind": kind} {
		if entry.key != meant {
			message := fmt.Sprintf("kops v1alpha2 has no field %q here; did you mean %q?", entry.key, meant)
			d.problems = append(d.problems, newMisspelling(d.positionOfKey(entry), JoinYAMLPath("", entry.key), meant, message))
			found = true
		}
	}
	return found
}

// findSimilar returns the entry of a mapping that has a key, or else the first one whose key may be a misspelling of it.
func (v *value) findSimilar(key string) (field, bool) {
	i := slices.IndexFunc(v.fields, func(entry field) bool { return entry.key == key })
	if i < 0 {
		i = slices.IndexFunc(v.fields, func(entry field) bool { return mayMean(entry.key, key) })
	}
	if i < 0 {
		return field{}, false
	}
	return v.fields[i], true
}

// mayMean reports whether [SuggestName] would suggest meant for a key.
func mayMean(written, meant string) bool {
	_, isSimilar := SuggestName(written, slices.Values([]string{meant}))
	return isSimilar
}

// MisspelledMetadata returns the error for a misspelled key in a section of the document's metadata: "labels" or "annotations".
func (s Source) MisspelledMetadata(section, key, meant, message string) Problem {
	at := s.start
	for _, entry := range s.root.lookup("metadata", section).fields {
		if entry.key == key {
			at = s.positionOfKey(entry)
		}
	}
	return newMisspelling(at, JoinYAMLPath("metadata."+section, key), meant, message)
}

func newMisspelling(at Position, path, meant, message string) Problem {
	problem := newSyntaxError(at, path, message)
	problem.Meant = meant
	return problem
}

// A Key is a key of a mapping, and where it is written.
type Key struct {
	Name string
	Position
}

// FindSimilarKeys returns the keys, at any depth of a YAML file, that may be misspellings of name. It returns nil if the file
// is not one YAML document.
func FindSimilarKeys(file string, data []byte, name string) []Key {
	source := Source{file: file}
	var keys []Key

	var search func(v *value)
	search = func(v *value) {
		for _, item := range v.items {
			search(item)
		}
		for _, entry := range v.fields {
			if entry.key != name && mayMean(entry.key, name) {
				keys = append(keys, Key{Name: entry.key, Position: source.positionOfKey(entry)})
			}
			search(entry.value)
		}
	}

	node, problems := parseSingleDocument(source, data)
	if problems != nil {
		return nil
	}
	expansion := expander{file: file, maxValues: MaxValues}
	search(expansion.expand(node, 0))
	return keys
}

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
		distance := levenshtein.Distance(strings.ToLower(name), strings.ToLower(candidate), nil)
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
