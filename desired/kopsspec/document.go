package kopsspec

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"
)

// Limits on one file. Anyone who can push to the repository can write a manifest, so a hostile one must cost a bounded amount
// of time and memory. The largest manifests in kops's own test suite have about 60 kB, 20 documents and a nesting depth of 12.
const (
	MaxBytes     = 1 << 20
	MaxDepth     = 64
	MaxDocuments = 500
	MaxValues    = 100_000 // values of one document, counted after aliases are expanded

	maxExpandedBytes     = 2 * MaxBytes // text of one document, counted in the same way
	maxExpansionProblems = 100          // invalid keys and scalars, after which a document is not read further
)

// chunk is the text of one YAML document and the number of lines before it.
type chunk struct {
	text       []byte
	lineOffset int
}

// splitDocuments splits a YAML stream at its "---" markers. Splitting before parsing confines a syntax error to its own
// document, so the problems of the other documents are still found.
func splitDocuments(data []byte) iter.Seq[chunk] {
	return func(yield func(chunk) bool) {
		current := chunk{}
		linesRead := 0
		for line := range bytes.Lines(data) {
			if isDocumentMarker(line) && linesRead > 0 {
				current.text = trimBeforeMarker(current.text, line)
				if !yield(current) {
					return
				}
				current = chunk{lineOffset: linesRead}
			}
			current.text = append(current.text, line...)
			linesRead++
		}
		yield(current)
	}
}

// trimBeforeMarker removes the line break that kops takes for a part of the marker: it splits files at "\n---\n". A block scalar
// right above the marker therefore has no final line break, and adding one to a script would replace the nodes that run it.
func trimBeforeMarker(text, marker []byte) []byte {
	if string(marker) != "---\n" && string(marker) != "---\r\n" {
		return text
	}
	return bytes.TrimSuffix(bytes.TrimSuffix(text, []byte("\n")), []byte("\r"))
}

// isDocumentMarker reports whether a line starts a YAML document: three dashes, then white space or the end of the line.
func isDocumentMarker(line []byte) bool {
	rest, ok := bytes.CutPrefix(line, []byte("---"))
	return ok && (len(rest) == 0 || bytes.IndexByte([]byte(" \t\r\n"), rest[0]) >= 0)
}

// parseDocuments yields the YAML documents of a text. It stops after the first error.
func parseDocuments(text []byte) iter.Seq2[*yaml.Node, error] {
	return func(yield func(*yaml.Node, error) bool) {
		loader, err := yaml.NewLoader(bytes.NewReader(text),
			yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthValue(MaxDepth))))
		if err != nil {
			yield(nil, err)
			return
		}

		for {
			var doc yaml.Node
			err := loader.Load(&doc)
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(&doc, nil) {
				return
			}
		}
	}
}

// syntaxProblem converts an error of the YAML parser to a problem. lineOffset is the number of lines in the file before the
// parsed text.
func syntaxProblem(file string, lineOffset int, err error) Problem {
	at := Position{File: file, Line: lineOffset + 1, Column: 1}
	detail := err.Error()

	if loadErr, ok := errors.AsType[*yaml.LoadError](err); ok {
		at.Line = lineOffset + max(loadErr.Mark.Line, 1)
		at.Column = max(loadErr.Mark.Column, 1)
		detail = loadErr.Message
		if loadErr.ContextMsg != "" {
			detail += " (" + loadErr.ContextMsg + ")"
		}
	}
	return newSyntaxError(at, "", "this is not valid YAML: "+detail)
}

// checkText returns a problem and true if the [Text] of a file is larger than [MaxBytes], is not UTF-8 text, or has a merge conflict.
func checkText(file string, data []byte) (Problem, bool) {
	at := Position{File: file, Line: 1, Column: 1}
	if len(data) > MaxBytes {
		message := fmt.Sprintf("the file has %d bytes and may have at most %d; split it by cluster", len(data), MaxBytes)
		return newLimitError(at, message), true
	}

	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		isInvalid := r == utf8.RuneError && size == 1
		if isInvalid || r == 0 { // UTF-16 without a byte order mark is valid UTF-8, with many NULs
			at.Line += bytes.Count(data[:i], []byte("\n"))
			at.Column = i - bytes.LastIndexByte(data[:i], '\n')
			return newSyntaxError(at, "", fmt.Sprintf("byte 0x%02x is not UTF-8 text; save the file as UTF-8", data[i])), true
		}
		i += size
	}
	return checkConflictMarkers(file, data)
}
