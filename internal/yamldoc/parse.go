// Package yamldoc reads YAML without a schema, as maps, slices and strings. Start with [Parse] and [Value].
package yamldoc

import (
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Parse parses a YAML file into maps, slices and strings, and reports whether it is valid. A file with one document
// yields that document. A file with several yields a slice of them.
func Parse(text string) (document any, valid bool) { return parseWith(text, decodeNode) }

// ParseMap returns the top-level fields of a single YAML document, or nil.
func ParseMap(text string) map[string]any {
	document, _ := Parse(text)
	fields, _ := document.(map[string]any)
	return fields
}

// ParseResolved is [Parse] for what users write, in which aliases and merge keys stand for other values.
func ParseResolved(text string) (document any, valid bool) {
	var aliases aliasResolver
	document, valid = parseWith(text, func(node *yaml.Node) any { return decodeNode(aliases.resolve(node, false)) })
	return document, valid && !aliases.isExhausted()
}

func parseWith(text string, decode func(*yaml.Node) any) (document any, valid bool) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	var all []any
	for {
		var node yaml.Node
		if err := decoder.Decode(&node); err != nil {
			valid = errors.Is(err, io.EOF)
			break
		}
		if doc := decode(&node); doc != "" {
			all = append(all, doc)
		}
	}

	if len(all) == 1 {
		return all[0], valid
	}
	return all, valid
}

// decodeNode converts a YAML node into maps, slices and strings. Scalars stay strings, so that version 1.10 does not become
// 1.1.
func decodeNode(node *yaml.Node) any {
	switch node.Kind {
	case yaml.DocumentNode:
		if len(node.Content) > 0 {
			return decodeNode(node.Content[0])
		}
	case yaml.MappingNode:
		fields := map[string]any{}
		for i := 0; i+1 < len(node.Content); i += 2 { // keys and values alternate
			key := node.Content[i].Value
			fields[key] = decodeNode(node.Content[i+1])
		}
		return fields
	case yaml.SequenceNode:
		items := []any{}
		for _, item := range node.Content {
			items = append(items, decodeNode(item))
		}
		return items
	}
	return node.Value
}

const (
	// maxAliasedBytes bounds what the aliases of one file stand for, because they can be nested, or refer to their own ancestors.
	maxAliasedBytes = 4 << 20
	// bytesPerNode is what a node counts for besides its text.
	bytesPerNode = 40
)

// An aliasResolver replaces the aliases and merge keys of one YAML file by what they stand for.
type aliasResolver struct{ aliasedBytes int }

func (r *aliasResolver) isExhausted() bool { return r.aliasedBytes > maxAliasedBytes }

// resolve returns a copy of a node without aliases. It is incomplete if the resolver is exhausted.
func (r *aliasResolver) resolve(node *yaml.Node, isAliased bool) *yaml.Node {
	if isAliased {
		r.aliasedBytes += bytesPerNode + len(node.Value)
	}
	if r.isExhausted() {
		return &yaml.Node{}
	}
	if node.Kind == yaml.AliasNode {
		return r.resolve(node.Alias, true)
	}

	resolved := &yaml.Node{Kind: node.Kind, Tag: node.Tag, Value: node.Value}
	for _, child := range node.Content {
		resolved.Content = append(resolved.Content, r.resolve(child, isAliased))
	}
	if node.Kind == yaml.MappingNode {
		resolved.Content = inlineMerges(resolved.Content)
	}
	return resolved
}

// inlineMerges replaces each merge key among alternating keys and values by the entries that it merges. As in kops, a later entry
// wins, and so does the first mapping of a list.
func inlineMerges(entries []*yaml.Node) (inlined []*yaml.Node) {
	for entry := range slices.Chunk(entries, 2) {
		key := entry[0]
		value := entry[len(entry)-1] // a merge of something else than a mapping can leave an odd number
		switch {
		case key.Tag != "!!merge":
			inlined = append(inlined, key, value)
		case value.Kind == yaml.SequenceNode:
			for _, mapping := range slices.Backward(value.Content) {
				inlined = append(inlined, mapping.Content...)
			}
		default:
			inlined = append(inlined, value.Content...)
		}
	}
	return inlined
}
