package upgrade

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	kopsyaml "sigs.k8s.io/yaml"
)

// A collection is a mapping or a list in a source, with at least one entry. Each of its edits returns the new text of the document, and
// keeps the comments of the text that it takes out.
type collection struct {
	source
	isFlow  bool
	entries []entry
}

// An entry is a key with its value, or an item with its dash.
type entry struct {
	span
	nodes []*yaml.Node
}

func (s source) openCollection(node *yaml.Node) collection {
	nodesPerEntry := 1
	if node.Kind == yaml.MappingNode {
		nodesPerEntry = 2
	}

	c := collection{source: s, isFlow: isFlow(node)}
	for nodes := range slices.Chunk(node.Content, nodesPerEntry) {
		at := span{s.startOf(nodes[0]), s.spanOf(nodes[len(nodes)-1]).end}
		if !c.isFlow {
			at.end = s.skip(at.end, restOfLine)
		}
		if !c.isFlow && node.Kind == yaml.SequenceNode {
			at.start = max(bytes.LastIndexByte(s.text[:at.start], '-'), 0)
		}
		c.entries = append(c.entries, entry{span: at, nodes: nodes})
	}
	return c
}

// format returns the text of a new entry, which is given as a mapping or a list that has only that entry.
func (c collection) format(single any) string {
	if c.isFlow {
		text := formatJSON(single)
		return strings.Replace(text[1:len(text)-1], `":`, `": `, strings.Count(text[:1], "{"))
	}

	newLine := c.newLineAt(c.entries[0].start)
	var text string
	for i, line := range strings.Split(formatYAML(single), "\n") {
		switch {
		case i > 0 && line == "":
			text += c.lineBreak
		case i > 0:
			text += newLine
		}
		text += line
	}
	return text
}

// insert adds an entry, which gets the index i.
func (c collection) insert(i int, single any) []byte {
	first := c.entries[0].start
	separator := c.newLineAt(first)
	switch {
	case c.isFlow && c.beginsLine(first):
		separator = "," + separator
	case c.isFlow:
		separator = ", "
	}

	if i == 0 {
		return c.replace(span{first, first}, c.format(single)+separator)
	}
	end := c.entries[i-1].end
	return c.replace(span{end, end}, separator+c.format(single))
}

// rewrite replaces an entry as a whole.
func (c collection) rewrite(i int, single any) []byte {
	old := c.entries[i]
	lines := append(c.listComments(old.span, old.nodes), c.format(single))
	return c.replace(old.span, strings.Join(lines, c.newLineAt(old.start)))
}

// remove takes out an entry, which must not be the only one.
func (c collection) remove(i int) []byte {
	old := c.entries[i]
	at := old.span
	newLine := c.newLineAt(old.start)

	if c.isFlow { // one comma goes with it
		if i+1 < len(c.entries) {
			at.end = c.entries[i+1].start
		} else {
			at.start = c.entries[i-1].end
		}

		var kept string
		for _, comment := range c.listComments(at, old.nodes) {
			kept += " " + comment + newLine
		}
		return c.replace(at, kept)
	}

	if comments := c.listComments(at, old.nodes); len(comments) > 0 {
		return c.replace(at, strings.Join(comments, newLine))
	}
	if c.beginsLine(at.start) {
		above := c.text[:at.start-len(c.textBefore(at.start))]
		at.start = len(trimLineBreak(above))
	} else { // the next key moves up to the dash
		at.end = c.skip(at.end, whiteSpace)
	}
	return c.replace(at, "")
}

func trimLineBreak(text []byte) []byte {
	return bytes.TrimSuffix(bytes.TrimSuffix(text, []byte("\n")), []byte("\r"))
}

// formatYAML formats a value as kops does, without the last line break.
func formatYAML(value any) string {
	text, _ := kopsyaml.Marshal(value) // it was parsed from YAML
	return strings.TrimSuffix(string(text), "\n")
}

func formatJSON(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // it was parsed from JSON
	return strings.TrimSuffix(text.String(), "\n")
}
