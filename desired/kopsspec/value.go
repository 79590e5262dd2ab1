package kopsspec

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// A value is a YAML value with its aliases and merge keys expanded. The rest of the package uses values instead of the parser's
// nodes, so that the cost of expansion is bounded in one place.
type value struct {
	line, column int
	kind         yaml.Kind // ScalarNode, SequenceNode or MappingNode
	tag          string    // short form of the resolved tag, for scalars
	plain        bool      // a scalar written without quotes
	block        bool      // a scalar written below | or >
	text         string
	fields       []field
	items        []*value
}

type field struct {
	key          string
	line, column int
	value        *value
}

func (v *value) isNull() bool { return v.kind == yaml.ScalarNode && v.tag == "!!null" }

// get returns the value of a key in a mapping, or nil if there is none.
func (v *value) get(key string) *value {
	for _, f := range v.fields {
		if f.key == key {
			return f.value
		}
	}
	return nil
}

// expander turns the nodes of one document into values.
type expander struct {
	file          string
	lineOffset    int // lines of the file before the document
	valueCount    int // the values and keys expanded so far
	maxValues     int
	limitExceeded bool // if set, the result is incomplete and must be discarded
	problems      []Problem
}

func (e *expander) errorf(n *yaml.Node, format string, args ...any) {
	e.problems = append(e.problems, Problem{
		File: e.file, Line: e.lineOffset + n.Line, Column: n.Column,
		Severity: Error, Message: fmt.Sprintf(format, args...), Syntax: true,
	})
}

// reportLimit records that a limit was exceeded. It adds an error only the first time, because an alias bomb would otherwise be
// reported a million times.
func (e *expander) reportLimit(n *yaml.Node, format string, args ...any) {
	if !e.limitExceeded {
		e.errorf(n, format, args...)
	}
	e.limitExceeded = true
}

// countValue counts one more key or value, and reports whether the document is still within the limits.
func (e *expander) countValue(n *yaml.Node) bool {
	e.valueCount++
	if e.valueCount > e.maxValues {
		e.reportLimit(n, "the document has more than %d values after its aliases are expanded; write it without aliases", e.maxValues)
	}
	return !e.limitExceeded
}

// expand converts a node to a value, recursively. The depth limit stops an alias to its own ancestor, and the limit on values
// stops an alias bomb.
func (e *expander) expand(n *yaml.Node, depth int) *value {
	v := &value{line: e.lineOffset + n.Line, column: n.Column, kind: yaml.ScalarNode, tag: "!!null"}
	switch {
	case !e.countValue(n):
		return v
	case depth > MaxDepth:
		e.reportLimit(n, "values are nested more than %d deep", MaxDepth)
		return v
	}
	switch n.Kind {
	case yaml.DocumentNode:
		return e.expand(n.Content[0], depth)
	case yaml.AliasNode:
		return e.expandAlias(n, depth)
	case yaml.MappingNode:
		v.kind = n.Kind
		e.expandFields(v, n, depth)
	case yaml.SequenceNode:
		v.kind = n.Kind
		for _, item := range n.Content {
			v.items = append(v.items, e.expand(item, depth+1))
		}
	default:
		v.tag = n.ShortTag()
		v.text = n.Value
		v.block = n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0
		v.plain = !v.block && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0
	}
	return v
}

// expandAlias expands the node that an alias refers to, and gives the result the position of the alias.
func (e *expander) expandAlias(n *yaml.Node, depth int) *value {
	v := e.expand(n.Alias, depth+1)
	v.line = e.lineOffset + n.Line
	v.column = n.Column
	return v
}

// expandFields adds the entries of the mapping n to v. Entries from merge keys ("<<") come last, and never override explicit
// keys.
func (e *expander) expandFields(v *value, n *yaml.Node, depth int) {
	var merges []*value
	lineByKey := map[string]int{}
	for i := 0; i+1 < len(n.Content) && e.countValue(n); i += 2 {
		key := n.Content[i]
		val := n.Content[i+1]
		if key.ShortTag() == "!!merge" {
			merges = append(merges, e.expand(val, depth+1))
			continue
		}
		if key.Kind != yaml.ScalarNode {
			e.errorf(key, "a key must be a plain name, not a list or a mapping")
			continue
		}
		if line, isDuplicate := lineByKey[key.Value]; isDuplicate {
			e.errorf(key, "%q is written twice, first on line %d; keep one of them", truncate(key.Value), line)
			continue
		}
		lineByKey[key.Value] = e.lineOffset + key.Line
		v.fields = append(v.fields, field{key.Value, e.lineOffset + key.Line, key.Column, e.expand(val, depth+1)})
	}
	for _, m := range merges {
		e.mergeFields(v, m, lineByKey)
	}
}

// mergeFields adds to v the entries of from, which is a mapping or a list of mappings. It skips keys that are already in
// lineByKey.
func (e *expander) mergeFields(v, from *value, lineByKey map[string]int) {
	for _, item := range from.items {
		if item.kind == yaml.MappingNode {
			e.mergeFields(v, item, lineByKey)
		}
	}
	for _, f := range from.fields {
		if _, ok := lineByKey[f.key]; !ok {
			lineByKey[f.key] = f.line
			v.fields = append(v.fields, f)
		}
	}
}
