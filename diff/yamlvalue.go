package diff

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"
)

// readDocument parses a YAML file into maps, slices and strings, and reports whether it is valid. A file with one document
// yields that document. A file with several yields a slice of them.
func readDocument(text string) (document any, valid bool) { return readDocumentWith(text, decodeNode) }

// readResolvedDocument is readDocument for what users write, in which aliases and merge keys stand for other values.
func readResolvedDocument(text string) (document any, valid bool) {
	var aliases aliasResolver
	document, valid = readDocumentWith(text, func(node *yaml.Node) any { return decodeNode(aliases.resolve(node, false)) })
	return document, valid && !aliases.isExhausted()
}

func readDocumentWith(text string, decode func(*yaml.Node) any) (document any, valid bool) {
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

// identityKeys are the fields that identify a list item. Items are matched by identity instead of position, so that inserting
// one does not report all later items as changed.
var identityKeys = []string{"name", "key", "path", "id", "mountPath"}

// namedChildren returns the fields of a map, or the items of a list by name. It returns false for a scalar, an empty list, or a
// list in which not every item has a unique name.
func namedChildren(value any) (map[string]any, bool) {
	if fields, ok := value.(map[string]any); ok {
		return fields, true
	}

	items, _ := value.([]any)
	named := map[string]any{}
	for _, item := range items {
		if name := itemName(item); name != "" {
			named[name] = item
		}
	}
	return named, len(items) > 0 && len(named) == len(items)
}

// itemName returns "KIND NAME" for a Kubernetes object, and otherwise the value of the first of the identityKeys, or "".
func itemName(item any) string {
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

func isCollection(value any) bool {
	kind := reflect.ValueOf(value).Kind()
	return kind == reflect.Map || kind == reflect.Slice
}

// isEmpty reports whether a value is nil or an empty collection.
func isEmpty(value any) bool {
	if value == nil {
		return true
	}
	return isCollection(value) && reflect.ValueOf(value).Len() == 0
}

// valueAt returns the value at a path of keys in nested maps, or nil.
func valueAt(value any, path ...string) any {
	for _, key := range path {
		fields, _ := value.(map[string]any)
		value = fields[key]
	}
	return value
}

func stringAt(value any, path ...string) string {
	text, _ := valueAt(value, path...).(string)
	return text
}

// joinPath joins keys with dots. A key that contains a dot is put in brackets: spec.nodeLabels[example.com/team].
func joinPath(path []string) string {
	var b strings.Builder
	for _, key := range path {
		if strings.Contains(key, ".") {
			b.WriteString("[" + key + "]")
		} else {
			b.WriteString("." + key)
		}
	}
	return strings.TrimPrefix(b.String(), ".")
}
