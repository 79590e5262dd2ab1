// Package lists has the generic functions on slices and maps that the standard library lacks.
package lists

import (
	"maps"
	"slices"
)

// Every reports whether all items match. It is true for an empty list.
func Every[T any](items []T, matches func(T) bool) bool {
	for _, item := range items {
		if !matches(item) {
			return false
		}
	}
	return true
}

// Partition divides a list into the items that match and the rest, and keeps their order.
func Partition[T any](items []T, matches func(T) bool) (matching, rest []T) {
	for _, item := range items {
		if matches(item) {
			matching = append(matching, item)
		} else {
			rest = append(rest, item)
		}
	}
	return matching, rest
}

// Subtract returns the items that are not in others.
func Subtract[T comparable](items, others []T) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return slices.Contains(others, item) })
}

// Union returns the items that are in either list, sorted and without duplicates.
func Union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// UnionKeys returns the keys that are in either map, sorted.
func UnionKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
