package kopsspec

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"
)

// This file recognizes the slips of editing a file whose symptoms point elsewhere.

// conflictMarker matches the lines that Git writes around the sides of a conflict.
var conflictMarker = regexp.MustCompile(`(?m)^(<{7}( .*)?|>{7}( .*)?|={7})\r?$`)

// checkConflictMarkers returns a problem and true if a file has an unresolved merge conflict.
func checkConflictMarkers(file string, data []byte) (Problem, bool) {
	marker := conflictMarker.FindIndex(data)
	if marker == nil {
		return Problem{}, false
	}

	at := Position{File: file, Line: 1 + bytes.Count(data[:marker[0]], []byte("\n")), Column: 1}
	const message = "this is Git's marker of a merge conflict; keep the side that you want, and remove the lines <<<<<<<, ======= and >>>>>>>"
	return newSyntaxError(at, "", message), true
}

// splitJoinedDocuments splits a document in which apiVersion and kind are both repeated, because the "---" between several is missing.
// It returns any other document as it is.
func splitJoinedDocuments(document *yaml.Node) []*yaml.Node {
	root := document.Content[0]
	if root.Kind != yaml.MappingNode {
		return []*yaml.Node{document}
	}

	// The first key that a part has already begins the next.
	var parts []*yaml.Node
	seen := map[string]bool{}
	for entry := range slices.Chunk(root.Content, 2) { // keys and values alternate
		key := entry[0]
		if len(parts) == 0 || seen[key.Value] {
			if len(parts) > 0 && (!seen["apiVersion"] || !seen["kind"]) {
				return []*yaml.Node{document}
			}
			parts = append(parts, &yaml.Node{Kind: yaml.MappingNode, Line: key.Line, Column: key.Column})
			clear(seen)
		}

		seen[key.Value] = true
		last := parts[len(parts)-1]
		last.Content = append(last.Content, entry...)
	}

	if len(parts) < 2 || !seen["apiVersion"] || !seen["kind"] {
		return []*yaml.Node{document}
	}
	return parts
}

// falseSeparator matches a line that was meant to be "---": too few or too many dashes, or those that a word processor makes of them.
var falseSeparator = regexp.MustCompile(`^\s*(-{2,}|-*[–—]+-*)\s*$`)

// explainSyntaxError returns a better problem than the parser's if the cause is a mistyped separator, a tab, or what comes along with text
// that is copied from a web page. The parser may notice some of these only on the next line.
func explainSyntaxError(c chunk, problem Problem) Problem {
	number := c.lineOffset
	for line := range bytes.Lines(c.text) {
		number++
		if number != problem.Line && number != problem.Line-1 {
			continue
		}

		at := Position{File: problem.File, Line: number, Column: 1}
		content := bytes.TrimSpace(line)
		switch {
		case falseSeparator.Match(line) && !isDocumentMarker(line):
			message := fmt.Sprintf("%q does not separate documents; write exactly --- at the start of the line", truncate(string(content)))
			return newSyntaxError(at, "", message)
		case bytes.HasPrefix(line, []byte("```")):
			return newSyntaxError(at, "", "this is the fence of a code block in Markdown; remove the line")
		case bytes.Contains(line, []byte(":\u00a0")), bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("\u00a0")):
			return newSyntaxError(at, "", "this line has a no-break space (U+00A0), which YAML reads as a letter; type ordinary spaces")
		case number == problem.Line && bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("\t")):
			problem.Message += "; indent with spaces, and not with tabs"
		}
	}
	return problem
}
