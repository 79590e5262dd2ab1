package upgrade

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// A source is the text of one YAML document. It finds the bytes of a node, of which the parser tells only the line and the column.
type source struct {
	text []byte
	// lines has the offset of each line.
	lines []int
	// lineBreak ends each new line.
	lineBreak string
}

func newSource(text []byte) source {
	s := source{text: text, lines: []int{0}, lineBreak: lineBreakOf(text)}
	for line := range bytes.Lines(text) {
		s.lines = append(s.lines, s.lines[len(s.lines)-1]+len(line))
	}
	return s
}

func lineBreakOf(text []byte) string {
	if bytes.Contains(text, []byte("\r\n")) {
		return "\r\n"
	}
	return "\n"
}

// A span is the bytes from start up to end.
type span struct{ start, end int }

func (s source) replace(at span, text string) []byte {
	return slices.Concat(s.text[:at.start], []byte(text), s.text[max(at.start, at.end):])
}

// startOf returns where a node begins, with its anchor and its tag.
func (s source) startOf(node *yaml.Node) int {
	offset := s.lines[min(max(node.Line, 1), len(s.lines))-1]
	for range node.Column - 1 { // columns count characters
		_, size := utf8.DecodeRune(s.text[offset:])
		offset += size
	}
	return offset
}

var (
	properties   = regexp.MustCompile(`\A(?:[&!]\S*\s+)*`)
	doubleQuoted = regexp.MustCompile(`(?s)\A"(?:[^"\\]|\\.)*"`)
	singleQuoted = regexp.MustCompile(`\A'(?:[^']|'')*'`)
	blockHeader  = regexp.MustCompile(`\A[|>][-+\d]*(?:[ \t]+#[^\r\n]*)?`)
	// closingBracket matches what follows the last entry of a collection in brackets.
	closingBracket = regexp.MustCompile(`\A(?:[\s,\[{]|#[^\n]*\n)*[\]}]`)
	whiteSpace     = regexp.MustCompile(`\A\s*`)
	restOfLine     = regexp.MustCompile(`\A[^\r\n]*`)
	comment        = regexp.MustCompile(`#[^\r\n]*`)
)

// skip returns the offset after what the pattern matches at offset.
func (s source) skip(offset int, pattern *regexp.Regexp) int {
	return offset + len(pattern.Find(s.text[offset:]))
}

func isBlockScalar(node *yaml.Node) bool { return node.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 }

func isFlow(node *yaml.Node) bool { return node.Style&yaml.FlowStyle != 0 }

// spanOf returns the bytes of a node without its anchor and its tag. Those of a block scalar begin after its header.
func (s source) spanOf(node *yaml.Node) span {
	start := s.skip(s.startOf(node), properties)
	end := start
	if len(node.Content) > 0 {
		end = s.spanOf(node.Content[len(node.Content)-1]).end
	}

	switch {
	case node.Kind == yaml.AliasNode:
		end = min(start+len("*"+node.Value), len(s.text))
	case isFlow(node):
		end = s.skip(end, closingBracket)
	case node.Style&yaml.DoubleQuotedStyle != 0:
		end = s.skip(start, doubleQuoted)
	case node.Style&yaml.SingleQuotedStyle != 0:
		end = s.skip(start, singleQuoted)
	case node.Kind == yaml.ScalarNode:
		if isBlockScalar(node) {
			start = s.skip(start, blockHeader)
			end = start
		}

		// Without quotes there are no escapes, so the text has the words of the value, however it is folded and indented.
		for word := range strings.FieldsFuncSeq(node.Value, func(r rune) bool { return r < utf8.RuneSelf && unicode.IsSpace(r) }) {
			end = min(s.skip(end, whiteSpace)+len(word), len(s.text))
		}
	}
	return span{start, end}
}

// listComments returns the comments in a span that holds these nodes. A # in a scalar begins none.
func (s source) listComments(at span, nodes []*yaml.Node) (comments []string) {
	offset := at.start
	readUpTo := func(end int) {
		comments = append(comments, comment.FindAllString(string(s.text[offset:max(offset, end)]), -1)...)
	}

	var visit func(nodes []*yaml.Node)
	visit = func(nodes []*yaml.Node) {
		for _, node := range nodes {
			if node.Kind == yaml.ScalarNode {
				scalar := s.spanOf(node)
				readUpTo(scalar.start)
				offset = max(offset, scalar.end)
			}
			visit(node.Content)
		}
	}
	visit(nodes)
	readUpTo(at.end)
	return comments
}

// textBefore returns what the line has before an offset.
func (s source) textBefore(offset int) []byte {
	return s.text[bytes.LastIndexByte(s.text[:offset], '\n')+1 : offset]
}

func (s source) beginsLine(offset int) bool { return len(bytes.TrimSpace(s.textBefore(offset))) == 0 }

// newLineAt returns a line break, and the indentation up to the column of an offset.
func (s source) newLineAt(offset int) string {
	return s.lineBreak + strings.Repeat(" ", utf8.RuneCount(s.textBefore(offset)))
}
