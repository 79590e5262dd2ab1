package kopsspec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"
	kopsyaml "sigs.k8s.io/yaml"
)

// expander turns the nodes of one document into values.
type expander struct {
	file          string
	lineOffset    int // lines of the file before the document
	valueCount    int // the values and keys expanded so far
	byteCount     int // the length of their text
	aliasedCount  int // how many of them come from aliases
	aliasDepth    int // the aliases that are being expanded
	maxValues     int
	limitExceeded bool // if set, the result is incomplete and must be discarded
	problems      []Problem

	// ownFile is set for Quorate's own files, whose keys and merges follow YAML 1.2 instead of kops.
	ownFile bool
	// entries caches the results of [expander.parseEntry].
	entries map[string]map[string]any
}

func (e *expander) errorf(n *yaml.Node, format string, args ...any) {
	at := Position{File: e.file, Line: e.lineOffset + n.Line, Column: n.Column}
	e.problems = append(e.problems, newSyntaxError(at, "", fmt.Sprintf(format, args...)))

	// Aliases can repeat one mistake without end.
	if len(e.problems) >= maxExpansionProblems {
		e.limitExceeded = true
	}
}

// reportLimit records that a limit was exceeded. It adds an error only the first time, because an alias bomb would otherwise be
// reported a million times.
func (e *expander) reportLimit(n *yaml.Node, format string, args ...any) {
	if !e.limitExceeded {
		at := Position{File: e.file, Line: e.lineOffset + n.Line, Column: n.Column}
		e.problems = append(e.problems, newLimitError(at, fmt.Sprintf(format, args...)))
	}
	e.limitExceeded = true
}

// countValue counts one more key or value, and reports whether the document is still within the limits.
func (e *expander) countValue(n *yaml.Node) bool {
	e.valueCount++
	if e.aliasDepth > 0 {
		e.aliasedCount++
	}

	if e.valueCount > e.maxValues {
		if e.aliasedCount > e.maxValues/2 {
			e.reportLimit(n, "the document has more than %d values after its aliases are expanded; use fewer aliases", e.maxValues)
		} else {
			e.reportLimit(n, "the document has more than %d values; shorten its longest lists and mappings", e.maxValues)
		}
	}

	// Only aliases can make a document longer than its file.
	e.byteCount += len(n.Value)
	if e.byteCount > maxExpandedBytes {
		e.reportLimit(n, "the document has more than %d bytes after its aliases are expanded; use fewer aliases", maxExpandedBytes)
	}
	return !e.limitExceeded
}

// expand converts a node to a value, recursively. The depth limit stops an alias to its own ancestor, and the limit on values
// stops an alias bomb.
func (e *expander) expand(n *yaml.Node, depth int) *value {
	v := &value{line: e.lineOffset + n.Line, column: n.Column, kind: yaml.ScalarNode}
	if withinLimits := e.countValue(n); !withinLimits {
		return v
	}
	if depth > MaxDepth {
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
		e.expandScalar(v, n)
	}
	return v
}

// expandScalar sets v to the scalar n. It leaves v null if kops cannot read n.
func (e *expander) expandScalar(v *value, n *yaml.Node) {
	scalar, err := e.resolveScalar(n)
	if err != nil {
		e.errorf(n, "%v", err)
		return
	}

	v.scalar = scalar
	v.text = n.Value
	if text, isString := scalar.(string); isString {
		v.text = text // !!binary has been decoded
	}
	v.block = n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0
	v.plain = !v.block && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0
}

// expandAlias expands the node that an alias refers to, and gives the result the position of the alias.
func (e *expander) expandAlias(n *yaml.Node, depth int) *value {
	e.aliasDepth++
	v := e.expand(n.Alias, depth+1)
	e.aliasDepth--

	v.line = e.lineOffset + n.Line
	v.column = n.Column
	return v
}

// expandFields adds the entries of the mapping n to v. As in kops, a later entry replaces an earlier one, so a merge overrides
// the keys that are written above it.
func (e *expander) expandFields(v *value, n *yaml.Node, depth int) {
	var fields []field
	lineByKey := map[string]int{}
	for entry := range slices.Chunk(n.Content, 2) { // keys and values alternate
		key := entry[0]
		val := entry[1]
		if withinLimits := e.countValue(key); !withinLimits {
			break
		}

		if key.Value == mergeKey && key.ShortTag() == "!!merge" {
			merged := e.expandMerge(val, depth+1)
			if e.ownFile {
				merged = slices.DeleteFunc(merged, func(f field) bool { return lineByKey[f.key] > 0 })
			}
			fields = append(fields, merged...)
			continue
		}

		name, err := e.resolveKey(key)
		if err != nil {
			e.errorf(key, "%v", err)
			continue
		}
		if line, isDuplicate := lineByKey[name]; isDuplicate {
			e.errorf(key, "%q is written twice, first on line %d; keep one of them", truncate(name), line)
			continue
		}

		lineByKey[name] = e.lineOffset + key.Line
		fields = append(fields, field{
			key:    name,
			line:   e.lineOffset + key.Line,
			column: key.Column,
			value:  e.expand(val, depth+1),
		})
	}
	v.fields = keepLastOfEachKey(fields)
}

// expandMerge returns the entries of a merge key's value, which is a mapping or a list of mappings. The first mapping of a list
// takes precedence, so its entries come last.
func (e *expander) expandMerge(n *yaml.Node, depth int) (fields []field) {
	merged := e.expand(n, depth)
	mappings := []*value{merged}
	if merged.kind == yaml.SequenceNode {
		mappings = merged.items
	}

	for _, mapping := range slices.Backward(mappings) {
		if mapping.kind != yaml.MappingNode && !e.limitExceeded {
			e.errorf(n, "only mappings can be merged, found %s", mapping.describe())
		}
		fields = append(fields, mapping.fields...)
	}
	return fields
}

func keepLastOfEachKey(fields []field) []field {
	last := map[string]*value{}
	for _, f := range fields {
		last[f.key] = f.value
	}
	return slices.DeleteFunc(fields, func(f field) bool { return last[f.key] != f.value })
}

// kops reads YAML 1.1, in which on is a boolean and 0644 is 420. Its parser reports no positions, so another one reads the
// structure of a document, and this file asks kops's parser what each scalar means. See docs/development/design.md#manifests.

// mayBeTyped matches every unquoted scalar that could be null, a boolean or a number, and some strings.
var mayBeTyped = regexp.MustCompile(`^(?i:|~|[ynotf][a-z]{0,4}|[0-9]|[-+.0-9][-+.\w]+)$`)

// mergeKey merges other mappings into the one that has it.
const mergeKey = "<<"

// typedSource returns a scalar as one line of YAML. It returns false if the scalar can only be a string.
func typedSource(n *yaml.Node) (string, bool) {
	if n.Style&yaml.TaggedStyle == 0 {
		isPlain := n.Style == 0 && n.Tag != "!"
		return n.Value, isPlain && mayBeTyped.MatchString(n.Value)
	}

	switch tag := n.ShortTag(); tag {
	case "!!null", "!!bool", "!!int", "!!float", "!!binary", "!!timestamp":
		return tag + " " + strconv.Quote(n.Value), true
	default:
		return "", false
	}
}

// resolveScalar returns what kops reads for a scalar: nil, or a bool, int64, uint64, float64 or string.
func (e *expander) resolveScalar(n *yaml.Node) (any, error) {
	source, isTyped := typedSource(n)
	if !isTyped {
		return storableText(n.Value)
	}

	entry, err := e.parseEntry("value", source)
	if err != nil {
		return nil, err
	}

	switch scalar := entry["value"].(type) {
	case json.Number:
		return parseNumber(scalar)
	case string:
		return storableText(scalar)
	default:
		return scalar, nil
	}
}

// resolveKey returns what kops reads for the key of a mapping, such as "true" for on.
func (e *expander) resolveKey(n *yaml.Node) (string, error) {
	if n.Kind != yaml.ScalarNode {
		return "", errors.New("a key must be a plain name, not a list or a mapping")
	}
	if e.ownFile {
		return n.Value, nil
	}

	key := n.Value
	if source, isTyped := typedSource(n); isTyped {
		entry, err := e.parseEntry(source, "")
		if err != nil {
			return "", err
		}
		key = slices.Collect(maps.Keys(entry))[0]
	}

	// kops would store this key without quotes, and later read fields that nobody has checked.
	if key == mergeKey {
		return "", errors.New(`kops cannot store a key named "<<"; to merge mappings, write it without quotes`)
	}
	return storableText(key)
}

// parseEntry runs kops's parser on a mapping with one entry. It caches the result, because aliases can repeat a scalar often.
func (e *expander) parseEntry(key, value string) (map[string]any, error) {
	source := "? " + key + "\n: " + value
	if entry, isCached := e.entries[source]; isCached {
		return entry, nil
	}

	var entry map[string]any
	if err := kopsyaml.Unmarshal([]byte(source), &entry, useNumber); err != nil {
		return nil, errUnreadable // the parser's message would quote the value, which may be secret
	}

	if e.entries == nil {
		e.entries = map[string]map[string]any{}
	}
	e.entries[source] = entry
	return entry, nil
}

var errUnreadable = errors.New("kops cannot read this; if it is text, put it in quotes, without a tag")

func useNumber(d *json.Decoder) *json.Decoder {
	d.UseNumber()
	return d
}

// parseNumber prefers the integer types, because a float64 would round a large integer.
func parseNumber(number json.Number) (any, error) {
	if n, err := number.Int64(); err == nil {
		return n, nil
	}
	if n, err := strconv.ParseUint(number.String(), 10, 64); err == nil {
		return n, nil
	}
	return number.Float64()
}

// storableText returns text, or an error if it does not survive kops's state store. To write YAML, kops parses its own JSON as
// YAML, which rejects or alters the control characters that JSON leaves unescaped.
func storableText(text string) (string, error) {
	for _, r := range text {
		isControl := r >= 0x7f && r <= 0x9f
		if isControl || r == 0xfffe || r == 0xffff {
			return "", fmt.Errorf("kops cannot store the character %U; remove it", r)
		}
	}
	return text, nil
}
