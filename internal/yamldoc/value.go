package yamldoc

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
)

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
