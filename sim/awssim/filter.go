package awssim

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// filter is one Filter.N parameter of a Describe call. An object matches if any of the values matches.
type filter struct {
	Name   string
	Values []string `wire:"Value"`
}

// filterTable maps each filter name of a resource kind to a function that returns an object's values for that filter. The tag
// filters (tag:KEY, tag-key, tag-value) need no entry.
type filterTable[T any] map[string]func(*world, T) []string

// compile returns a predicate that reports whether an object matches all filters. The filters must have been validated by
// check. Exact values go into a set, because a filter may have 200 values.
func (t filterTable[T]) compile(w *world, filters []filter) func(id string, object T) bool {
	accepts := make([]func(string) bool, len(filters))
	for i, f := range filters {
		exact, patterns := map[string]bool{}, []string{}
		for _, v := range f.Values {
			if isPattern(v) {
				patterns = append(patterns, v)
			} else {
				exact[v] = true
			}
		}
		accepts[i] = func(v string) bool {
			return exact[v] || slices.ContainsFunc(patterns, func(pattern string) bool { return matchesWildcard(pattern, v) })
		}
	}
	return func(id string, object T) bool {
		for i, f := range filters {
			if values, _ := t.values(w, id, object, f.Name); !slices.ContainsFunc(values, accepts[i]) {
				return false
			}
		}
		return true
	}
}

func isPattern(value string) bool { return strings.ContainsAny(value, `*?\`) }

func (t filterTable[T]) values(w *world, id string, object T, name string) ([]string, error) {
	if key, isTag := strings.CutPrefix(name, "tag:"); isTag {
		if v, tagged := w.Tags[id][key]; tagged {
			return []string{v}, nil
		}
		return nil, nil
	}
	switch name {
	case "tag-key":
		return slices.Collect(maps.Keys(w.Tags[id])), nil
	case "tag-value":
		return slices.Collect(maps.Values(w.Tags[id])), nil
	}
	get, known := t[name]
	if !known {
		return nil, refuse("InvalidParameterValue", "The filter '%s' is invalid", name)
	}
	return get(w, object), nil
}

// check rejects unknown filters, even if there are no objects to filter.
func (t filterTable[T]) check(filters []filter) error {
	for _, f := range filters {
		_, known := t[f.Name]
		if !known && !strings.HasPrefix(f.Name, "tag:") && f.Name != "tag-key" && f.Name != "tag-value" {
			return refuse("InvalidParameterValue", "The filter '%s' is invalid", f.Name)
		}
	}
	return nil
}

// matchesWildcard reports whether value matches an AWS pattern, in which * matches any sequence of characters and ? matches
// one.
func matchesWildcard(pattern, value string) bool {
	if !isPattern(pattern) {
		return pattern == value
	}
	// Unlike AWS, path.Match does not let * match a slash, and treats [ as the start of a character class.
	flat := strings.NewReplacer("/", "\x00", "[", `\[`)
	matched, err := path.Match(flat.Replace(pattern), strings.ReplaceAll(value, "/", "\x00"))
	return err == nil && matched
}

// one returns the values of a single-valued filter.
func one(v string) []string { return []string{v} }

func boolValue(b bool) []string {
	if b {
		return one("true")
	}
	return one("false")
}
