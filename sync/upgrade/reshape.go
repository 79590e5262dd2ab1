package upgrade

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	kopsyaml "sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/yamldoc"
)

// maxReshapes ends the edits of a document that undo each other.
const maxReshapes = 1000

// parseAsKops returns the fields of a document as kops reads them. They are nil if it has only comments.
func parseAsKops(text []byte) (fields map[string]any, err error) {
	err = kopsyaml.Unmarshal(text, &fields, func(decoder *json.Decoder) *json.Decoder {
		decoder.UseNumber()
		return decoder
	})
	return fields, err
}

// reshape edits the text of a document until kops reads it as want. It returns false if it finds no way.
//
// It reads the text again after each edit. Say that an edited value has an anchor: the next round finds that its alias has changed too,
// and writes the old value there.
func reshape(text []byte, want map[string]any) (_ []byte, ok bool) {
	for range maxReshapes {
		have, err := parseAsKops(text)
		if err != nil {
			return nil, false
		}
		if reflect.DeepEqual(have, want) {
			return text, true
		}

		var root yaml.Node
		if err := yaml.Unmarshal(text, &root); err != nil || len(root.Content) == 0 {
			return nil, false
		}
		edited, ok := newSource(text).editNode(root.Content[0], have, want)
		if !ok || bytes.Equal(edited, text) {
			return nil, false
		}
		text = edited
	}
	return nil, false
}

// editNode makes the first of the edits that turn a node from have into want. It returns false if the node must be written anew.
func (s source) editNode(node *yaml.Node, have, want any) (_ []byte, ok bool) {
	if node.Kind == yaml.ScalarNode {
		return s.editScalar(node, have, want)
	}
	if len(node.Content) == 0 || yamldoc.IsEmpty(want) { // an alias has no content either
		return nil, false
	}

	switch want := want.(type) {
	case map[string]any:
		if have, isMap := have.(map[string]any); isMap && node.Kind == yaml.MappingNode {
			return s.openCollection(node).editMapping(have, want)
		}
	case []any:
		if have, isList := have.([]any); isList && len(have) == len(node.Content) {
			return s.openCollection(node).editList(have, want), true
		}
	}
	return nil, false
}

// editScalar replaces a value on its line, and keeps its quotes.
func (s source) editScalar(node *yaml.Node, have, want any) (_ []byte, ok bool) {
	at := s.spanOf(node)
	text, isText := want.(string)

	// kops takes the line break before --- for a part of that marker, so a script that ends there needs a second one.
	if old, _ := have.(string); isBlockScalar(node) && text == old+"\n" && at.end == len(s.text) {
		return s.replace(span{at.end, at.end}, s.lineBreak), true
	}

	formatted := formatYAML(want)
	if have == nil || want == nil || isBlockScalar(node) || yamldoc.IsCollection(want) || strings.Contains(text, "\n") {
		return nil, false
	}

	// Between brackets, these characters would end a value without quotes.
	needsQuotes := strings.ContainsAny(formatted, ",[]{}\n")
	switch {
	case isText && node.Style&yaml.SingleQuotedStyle != 0:
		formatted = "'" + strings.ReplaceAll(text, "'", "''") + "'"
	case isText && (needsQuotes || node.Style&yaml.DoubleQuotedStyle != 0):
		formatted = formatJSON(text)
	}
	return s.replace(at, formatted), true
}

// editEntry edits the value of an entry, or else replaces the entry with single.
func (c collection) editEntry(i int, have, want, single any) []byte {
	nodes := c.entries[i].nodes
	if edited, ok := c.editNode(nodes[len(nodes)-1], have, want); ok {
		return edited
	}
	return c.rewrite(i, single)
}

// editMapping returns false if a key must go that comes from a merge.
func (c collection) editMapping(have, want map[string]any) (_ []byte, ok bool) {
	var keys []string
	for i, entry := range c.entries {
		key := entry.nodes[0].Value
		keys = append(keys, key)
		if value, stays := want[key]; stays && !reflect.DeepEqual(have[key], value) {
			return c.editEntry(i, have[key], value, map[string]any{key: value}), true
		}
	}

	// Keys are added before others are removed, so that the mapping is never empty. A key after a merge overrides it.
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if old, isSet := have[key]; isSet && reflect.DeepEqual(old, want[key]) {
			continue
		}

		at := len(keys)
		if sorted, _ := slices.BinarySearch(keys, key); slices.IsSorted(keys) && sorted > 0 { // as kops writes them
			at = sorted
		}
		return c.insert(at, map[string]any{key: want[key]}), true
	}

	for i, key := range keys {
		_, isSet := have[key]
		if _, stays := want[key]; isSet && !stays && len(keys) > 1 {
			return c.remove(i), true
		}
	}
	return nil, false
}

// editList leaves the items that stay as they are, so that each keeps its comment.
func (c collection) editList(have, want []any) []byte {
	i := 0
	for i < len(have) && i < len(want) && reflect.DeepEqual(have[i], want[i]) {
		i++
	}

	switch {
	case i == len(want):
		return c.remove(i)
	case i == len(have):
		return c.insert(i, want[i:i+1])
	case hasItem(have[i:i+1], want[i]):
		return c.editEntry(i, have[i], want[i], want[i:i+1])
	case hasItem(have[i+1:], want[i]):
		return c.remove(i)
	case hasItem(want[i+1:], have[i]):
		return c.insert(i, want[i:i+1])
	}
	return c.editEntry(i, have[i], want[i], want[i:i+1])
}

// hasItem reports whether a list has an item, or one of its name.
func hasItem(list []any, item any) bool {
	name := yamldoc.ItemName(item)
	hasName := func(other any) bool { return name != "" && yamldoc.ItemName(other) == name }
	return yamldoc.Contains(list, item) || slices.ContainsFunc(list, hasName)
}
