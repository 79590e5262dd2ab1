package kopsspec

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Position is a place in a file; lines and columns count from 1.
type Position struct {
	File         string
	Line, Column int
}

// Source remembers where each value of a document stands. It lives beside the decoded structs, so
// that rules written later can point at the line they complain about.
type Source struct {
	file    string
	start   Position
	at      map[string]Position
	scalars map[string]*value
	// kind and root are the document, for [Schema.Check].
	kind string
	root *value
	// booleans are the paths of words such as yes that kops is given as booleans, because Quorate has no type for them.
	booleans map[string]bool
}

// At finds the position of the value at a YAML path. A path that the document does not have, such as
// that of a missing field, is answered with the nearest enclosing value.
func (s Source) At(path string) Position {
	for path != "" {
		if p, ok := s.at[path]; ok {
			return p
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return s.start
}

// Has tells whether the document writes a value at the path.
func (s Source) Has(path string) bool {
	_, ok := s.at[path]
	return ok
}

// TextLine is the line on which the text at a path begins: below the bar, if it is a block.
func (s Source) TextLine(path string) int {
	if v := s.scalars[path]; v != nil && v.block {
		return v.line + 1
	}
	return s.At(path).Line
}

// Problem points a sentence at a path of the document.
func (s Source) Problem(severity Severity, path, message string) Problem {
	at := s.At(path)
	return Problem{File: s.file, Line: at.Line, Column: at.Column, Path: path, Severity: severity, Message: message}
}

// regrouped is what the newest format of kops, whose names it uses, groups or spells otherwise than v1alpha2.
var regrouped = strings.NewReplacer("spec.", "", "networking.", "", "cloudprovider.aws.", "", "cloudconfig.", "", "objectmeta", "metadata", "aws", "", ".", "", "[", "", "]", "", `"`, "")

// Find is the path at which the document has what kops calls path. What is not written stands in the nearest value around it.
func (s Source) Find(path string) string {
	for end := len(path); end > 0; end = strings.LastIndexAny(path[:end], ".[") {
		name := regrouped.Replace(strings.ToLower(path[:end]))
		for _, known := range slices.Sorted(maps.Keys(s.at)) {
			if regrouped.Replace(strings.ToLower(known)) == name {
				return known + path[end:]
			}
		}
	}
	return path
}

var quoted = regexp.MustCompile(`"([^"]+)"`)

// Quoted is the path of the first value that a sentence quotes; empty if it quotes none.
func (s Source) Quoted(sentence string) string {
	for _, word := range quoted.FindAllStringSubmatch(sentence, -1) {
		paths := slices.Collect(maps.Keys(s.scalars))
		if paths = slices.DeleteFunc(paths, func(path string) bool { return s.scalars[path].text != word[1] }); len(paths) > 0 {
			return slices.MinFunc(paths, func(a, b string) int {
				return cmp.Or(cmp.Compare(s.at[a].Line, s.at[b].Line), cmp.Compare(s.at[a].Column, s.at[b].Column), cmp.Compare(a, b))
			})
		}
	}
	return ""
}
