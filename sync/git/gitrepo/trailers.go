package gitrepo

import (
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/printable"
)

// Trailers are the "Name: value" lines that a commit message ends with.
type Trailers []Trailer

// A Trailer is one "Name: value" line, with control characters removed.
type Trailer struct{ Name, Value string }

// Get returns the value of the first trailer with the name, ignoring case, or "" if there is none.
func (t Trailers) Get(name string) string {
	for _, trailer := range t {
		if strings.EqualFold(trailer.Name, name) {
			return trailer.Value
		}
	}
	return ""
}

var trailerLine = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9-]*)[ \t]*:[ \t]*(.*)$`)

// parseTrailers parses the last paragraph of a commit message, unless that is the subject. Every line must be a trailer or an
// indented continuation, or else the result is nil. This is stricter than git-interpret-trailers(1), which also finds
// trailers in a paragraph of prose, where they were probably not intended.
func parseTrailers(message string) Trailers {
	message = strings.TrimSpace(strings.ReplaceAll(message, "\r\n", "\n"))
	paragraphs := blankLines.Split(message, -1)
	if len(paragraphs) < 2 {
		return nil
	}
	var all Trailers
	for line := range strings.SplitSeq(paragraphs[len(paragraphs)-1], "\n") {
		found := trailerLine.FindStringSubmatch(line)
		switch {
		case found != nil:
			all = append(all, Trailer{found[1], printable.Line(found[2])})
		case len(all) > 0 && strings.TrimLeft(line, " \t") != line:
			last := &all[len(all)-1]
			last.Value = strings.TrimSpace(last.Value + " " + printable.Line(line))
		default:
			return nil
		}
	}
	return all
}

var blankLines = regexp.MustCompile(`\n[ \t]*\n+`)
