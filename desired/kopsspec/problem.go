package kopsspec

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/printable"
)

// Severity says whether a manifest can be used in spite of a problem.
type Severity string

// The severities.
const (
	Error   Severity = "error"   // the manifest is refused
	Warning Severity = "warning" // the manifest is used; its author should know
)

// Problem is an error or warning about a manifest. Line and Column count from 1; 0 means that the problem concerns the whole
// file. Path is the YAML path inside the document, such as spec.etcdClusters[0].etcdMembers[1].name. Message says what is wrong
// and how to fix it.
type Problem struct {
	File     string   `json:"file"`
	Line     int      `json:"line"`
	Column   int      `json:"column"`
	Path     string   `json:"path,omitempty"`
	Severity Severity `json:"severity"`
	Message  string   `json:"message"`
	// Syntax is true if the text or a field could not be parsed. Other problems may be mere consequences of this one.
	Syntax bool `json:"-"`
	// UnknownField says that the problem is a field that does not exist. Another version of kops may have it.
	UnknownField bool `json:"-"`
	// Meant is set if the problem is a misspelt key. It is the key that the message suggests; see [DecodeCorrected].
	Meant string `json:"-"`
}

// newSyntaxError returns an error about text or a field that could not be parsed.
func newSyntaxError(at Position, path, message string) Problem {
	return Problem{
		File:     at.File,
		Line:     at.Line,
		Column:   at.Column,
		Path:     path,
		Severity: Error,
		Message:  message,
		Syntax:   true,
	}
}

// Position returns where the problem is.
func (p Problem) Position() Position { return Position{File: p.File, Line: p.Line, Column: p.Column} }

// String formats the problem on one line as FILE:LINE:COLUMN: MESSAGE, like a compiler, so that editors can jump to it.
func (p Problem) String() string {
	text := fmt.Sprintf("%s:%d:%d: ", p.File, p.Line, p.Column)
	if p.Severity == Warning {
		text += "warning: "
	}
	if p.Path != "" {
		text += p.Path + ": "
	}
	return printable.Line(text + p.Message)
}

// SortProblems sorts problems by position. Syntax errors come first, because they may be the cause of the others.
func SortProblems(problems []Problem) {
	rank := func(p Problem) int {
		if p.Syntax {
			return 0
		}
		return 1
	}

	slices.SortStableFunc(problems, func(a, b Problem) int {
		return cmp.Or(
			cmp.Compare(rank(a), rank(b)),
			cmp.Compare(a.File, b.File),
			cmp.Compare(a.Line, b.Line),
			cmp.Compare(a.Column, b.Column),
			cmp.Compare(a.Path, b.Path),
			cmp.Compare(a.Message, b.Message),
		)
	})
}
