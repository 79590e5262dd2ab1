package kopsspec

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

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
	// PastLimit is true if the input exceeds a limit on its size. Nothing is to be spent on checking it further.
	PastLimit bool `json:"-"`
	// UnknownField says that the problem is a field that does not exist. Another version of kops may have it.
	UnknownField bool `json:"-"`
	// Meant is set if the problem is a misspelled key. It is the key that the message suggests; see [DecodeCorrected].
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

// newLimitError returns an error about input that exceeds a limit.
func newLimitError(at Position, message string) Problem {
	problem := newSyntaxError(at, "", message)
	problem.PastLimit = true
	return problem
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

// Position is a place in a file; lines and columns count from 1.
type Position struct {
	File         string
	Line, Column int
}

// Source records the position of each value in a document. The decoded structs carry it, so that later validation can report
// the line of a problem.
type Source struct {
	file      string
	start     Position
	positions map[string]Position
	scalars   map[string]*value
	// kind and root are the document's kind and parsed content, for [Schema.Check].
	kind string
	root *value
}

func (s Source) positionOf(v *value) Position {
	return Position{File: s.file, Line: v.line, Column: v.column}
}

func (s Source) positionOfKey(f field) Position {
	return Position{File: s.file, Line: f.line, Column: f.column}
}

// At returns the position of the value at a YAML path. If the document lacks the path, it returns the position of the nearest
// enclosing value.
func (s Source) At(path string) Position {
	for path != "" {
		if p, ok := s.positions[path]; ok {
			return p
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return s.start
}

// Has reports whether the document has a value at the path.
func (s Source) Has(path string) bool {
	_, ok := s.positions[path]
	return ok
}

// OtherMetadata returns the fields of the document's metadata that [Metadata] lacks, such as the namespace. It omits the creation
// time and the generation, which belong to the state store. The map is never nil, and the caller may change it.
func (s Source) OtherMetadata() map[string]any {
	other := map[string]any{}
	if s.root == nil {
		return other
	}

	for _, f := range s.root.lookup("metadata").fields {
		if !slices.Contains([]string{"name", "labels", "annotations", "creationTimestamp", "generation"}, f.key) {
			other[f.key] = plainValue(f.value)
		}
	}
	return other
}

// Problem returns a problem at a YAML path of the document.
func (s Source) Problem(severity Severity, path, message string) Problem {
	at := s.At(path)
	return Problem{
		File:     s.file,
		Line:     at.Line,
		Column:   at.Column,
		Path:     path,
		Severity: severity,
		Message:  message,
	}
}

// pathNormalizer makes lower-case field paths comparable. kops's errors use the paths of its newest API version, which groups
// and spells some fields differently than v1alpha2.
var pathNormalizer = strings.NewReplacer(
	"spec.", "",
	"networking.", "",
	"cloudprovider.aws.", "",
	"cloudconfig.", "",
	"objectmeta", "metadata",
	"configstore.base", "configbase",
	"configstore.keypairs", "keystore",
	"configstore.secrets", "secretstore",
	"loadbalancecontroller", "loadbalancercontroller", // as kops misspells it
	"nvidiagpu", "nvidia",
	"aws", "",
	".", "",
	"[", "",
	"]", "",
	`"`, "",
)

// TranslateKopsPath translates a field path from an error of kops to the YAML path in this document. It translates the longest
// prefix that the document has, and keeps the rest unchanged.
func (s Source) TranslateKopsPath(path string) string {
	// kops fills the control plane's kubelet from both masterKubelet and kubelet, and validates the result.
	if setting, isOfControlPlane := strings.CutPrefix(path, "spec.controlPlaneKubelet"); isOfControlPlane {
		if shared := s.TranslateKopsPath("spec.kubelet" + setting); s.Has(shared) && !s.Has(s.TranslateKopsPath("spec.masterKubelet"+setting)) {
			return shared
		}
		path = "spec.masterKubelet" + setting
	}

	for end := len(path); end > 0; end = strings.LastIndexAny(path[:end], ".[") {
		name := pathNormalizer.Replace(strings.ToLower(path[:end]))
		for _, known := range slices.Sorted(maps.Keys(s.positions)) {
			if pathNormalizer.Replace(strings.ToLower(known)) == name {
				return known + path[end:]
			}
		}
	}
	return path
}

var quotedText = regexp.MustCompile(`"([^"]+)"`)

// FindQuotedPath returns the YAML path of the first value of the document that a message mentions in double quotes, or "" if
// there is none. If the value occurs several times, it returns the earliest occurrence.
func (s Source) FindQuotedPath(message string) string {
	for _, match := range quotedText.FindAllStringSubmatch(message, -1) {
		var paths []string
		for path, scalar := range s.scalars {
			if scalar.text == match[1] {
				paths = append(paths, path)
			}
		}

		if len(paths) > 0 {
			return slices.MinFunc(paths, s.comparePaths)
		}
	}
	return ""
}

// comparePaths orders two YAML paths by their position in the document.
func (s Source) comparePaths(a, b string) int {
	return cmp.Or(
		cmp.Compare(s.positions[a].Line, s.positions[b].Line),
		cmp.Compare(s.positions[a].Column, s.positions[b].Column),
		cmp.Compare(a, b),
	)
}
