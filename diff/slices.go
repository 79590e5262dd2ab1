package diff

import (
	"maps"
	"reflect"
	"slices"
)

// every reports whether all items match. It is true for an empty list.
func every[T any](items []T, matches func(T) bool) bool {
	for _, item := range items {
		if !matches(item) {
			return false
		}
	}
	return true
}

// partition divides a list into the items that match and the rest, and keeps their order.
func partition[T any](items []T, matches func(T) bool) (matching, rest []T) {
	for _, item := range items {
		if matches(item) {
			matching = append(matching, item)
		} else {
			rest = append(rest, item)
		}
	}
	return matching, rest
}

// subtract returns the items that are not in others.
func subtract[T comparable](items, others []T) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return slices.Contains(others, item) })
}

// containsValue is [slices.Contains] for decoded YAML or JSON, whose maps and lists cannot be compared with ==.
func containsValue(list []any, value any) bool {
	return slices.ContainsFunc(list, func(item any) bool { return reflect.DeepEqual(item, value) })
}

// unionKeys returns the keys that are in either map, sorted.
func unionKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
