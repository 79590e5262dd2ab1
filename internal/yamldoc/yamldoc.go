// Package yamldoc reads YAML without a schema, as maps, slices and strings. Start with [Parse] and [Value].
package yamldoc

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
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

// Value returns the value at a path of keys in nested maps, or nil.
func Value(value any, path ...string) any {
	for _, key := range path {
		fields, _ := value.(map[string]any)
		value = fields[key]
	}
	return value
}

// String returns the string at a path of keys in nested maps, or "".
func String(value any, path ...string) string {
	text, _ := Value(value, path...).(string)
	return text
}

// AsList returns a list as it is, and any other value as a list of one.
func AsList(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

// IsCollection reports whether a value is a map or a list.
func IsCollection(value any) bool {
	kind := reflect.ValueOf(value).Kind()
	return kind == reflect.Map || kind == reflect.Slice
}

// IsEmpty reports whether a value is nil or an empty collection.
func IsEmpty(value any) bool {
	if value == nil {
		return true
	}
	return IsCollection(value) && reflect.ValueOf(value).Len() == 0
}

// Contains is [slices.Contains] for decoded YAML or JSON, whose maps and lists cannot be compared with ==.
func Contains(list []any, value any) bool {
	return slices.ContainsFunc(list, func(item any) bool { return reflect.DeepEqual(item, value) })
}

// EqualAsText reports whether two values print alike, so that the number 1 equals the string "1".
func EqualAsText(want, have any) bool { return fmt.Sprint(want) == fmt.Sprint(have) }

// Subtract returns the items that equal none of others as text.
func Subtract(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return EqualAsText(item, other) })
	})
}

// identityKeys are the fields that identify a list item. Items are matched by identity instead of position, so that inserting
// one does not report all later items as changed.
var identityKeys = []string{"name", "key", "path", "id", "mountPath"}

// NamedChildren returns the fields of a map, or the items of a list by name. It returns false for a scalar, an empty list, or a
// list in which not every item has a unique name.
func NamedChildren(value any) (map[string]any, bool) {
	if fields, ok := value.(map[string]any); ok {
		return fields, true
	}

	items, _ := value.([]any)
	named := map[string]any{}
	for _, item := range items {
		if name := ItemName(item); name != "" {
			named[name] = item
		}
	}
	return named, len(items) > 0 && len(named) == len(items)
}

// Children returns the fields of a map, or the items of a list by name or index. It returns false for a string and for a
// list of strings, which are displayed as one value.
func Children(value any) (map[string]any, bool) {
	if fields, named := NamedChildren(value); named || value == nil {
		return fields, true
	}

	items, _ := value.([]any)
	indexed := map[string]any{}
	for i, item := range items {
		if _, isText := item.(string); !isText {
			indexed[strconv.Itoa(i)] = item
		}
	}
	return indexed, len(items) > 0 && len(indexed) == len(items)
}

// ItemName returns "KIND NAME" for a Kubernetes object, and otherwise the value of the first of the identityKeys, or "".
func ItemName(item any) string {
	fields, _ := item.(map[string]any)
	if metadata, ok := fields["metadata"].(map[string]any); ok {
		return fmt.Sprintf("%v %v", fields["kind"], metadata["name"])
	}
	for _, key := range identityKeys {
		if name, ok := fields[key].(string); ok {
			return name
		}
	}
	return ""
}
