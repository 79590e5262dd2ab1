package diff

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// equalOptions defines equality for all field comparisons. Values are already in canonical form, so they are compared as they
// are, except that an empty list equals nil.
var equalOptions = cmp.Options{
	cmpopts.EquateEmpty(),
	cmpopts.EquateComparable(topology.VPC{}.CIDR),
}

// A fieldComparator compares one or more fields of a resource, and returns nothing if they are equal. Fields are identified by
// their JSON names, here and in plans. Tests catch names that do not exist, and fields that no table compares.
type fieldComparator func(want, have topology.Resource) []FieldChange

// A changeClassifier returns the effect of changing a value from have to want. The reason is required for Forbid, and optional
// otherwise.
type changeClassifier[V any] func(want, have V) (Effect, condition.Condition)

// compareFields returns a comparator that gives any difference in the named fields the same effect, such as an update in place or
// a replacement of the resource.
func compareFields(effect Effect, names ...string) fieldComparator {
	return compareWithReason(effect, condition.Condition{}, names)
}

// forbidChanges returns a comparator for immutable fields. The reason tells the user why, and what to do instead.
func forbidChanges(reason condition.Condition, names ...string) fieldComparator {
	return compareWithReason(Forbid, reason, names)
}

func compareWithReason(effect Effect, reason condition.Condition, names []string) fieldComparator {
	return func(want, have topology.Resource) []FieldChange {
		var changes []FieldChange
		for _, name := range names {
			changes = append(changes, classifyField(name, func(_, _ any) (Effect, condition.Condition) {
				return effect, reason
			})(want, have)...)
		}
		return changes
	}
}

// classifyField returns a comparator for one field whose effect depends on the old and new values.
func classifyField[V any](name string, classify changeClassifier[V]) fieldComparator {
	return func(want, have topology.Resource) []FieldChange {
		w := fieldValue(want, name)
		h := fieldValue(have, name)
		if reflect.DeepEqual(w, h) || cmp.Equal(w, h, equalOptions) { // DeepEqual is much cheaper, and most fields are equal
			return nil
		}

		effect, reason := classify(w.(V), h.(V))
		return []FieldChange{{Path: name, Have: formatValue(h), Want: formatValue(w), Effect: effect, Reason: reason}}
	}
}

type fieldKey struct {
	resource reflect.Type
	name     string
}

// fieldIndexes caches the struct field index for each fieldKey. Without it, parsing struct tags took a third of a comparison's
// time.
var fieldIndexes sync.Map

// fieldValue returns the value of the field with the given JSON name. It panics if there is no such field.
func fieldValue(r topology.Resource, name string) any {
	index := findField(r, name)
	if index < 0 {
		panic(fmt.Sprintf("%T has no field %s", r, name))
	}
	return reflect.ValueOf(r).Field(index).Interface()
}

// compareWith adapts a comparison function for one resource type to a fieldComparator.
func compareWith[T topology.Resource](compare func(want, have T) []FieldChange) fieldComparator {
	return func(want, have topology.Resource) []FieldChange { return compare(want.(T), have.(T)) }
}

// missingTags reports tags that are missing or have a different value. It ignores extra tags, because both kops and Kubernetes
// tag networking resources.
func missingTags(want, have topology.Resource) []FieldChange {
	return tagChanges(topology.TagsOf(want), topology.TagsOf(have), false)
}

// exactTags reports every tag that is missing, extra, or has a different value.
func exactTags(want, have topology.Resource) []FieldChange {
	return tagChanges(topology.TagsOf(want), topology.TagsOf(have), true)
}

func tagChanges(want, have topology.Tags, exact bool) []FieldChange {
	keys := maps.Clone(want)
	if exact {
		keys = want.With(have)
	}

	var changes []FieldChange
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		wantValue, wanted := want[key]
		haveValue, found := have[key]
		if wanted == found && wantValue == haveValue {
			continue
		}

		changes = append(changes, FieldChange{
			Path:   "tags[" + key + "]",
			Have:   quoteIf(found, haveValue),
			Want:   quoteIf(wanted, wantValue),
			Effect: InPlace,
		})
	}
	return changes
}

func quoteIf(present bool, s string) string {
	if !present {
		return ""
	}
	return fmt.Sprintf("%q", s)
}

// formatValue formats a value for display: strings and fmt.Stringers as they are, everything else as JSON. Confirmation IDs and
// drift records hash the result.
func formatValue(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case fmt.Stringer:
		return v.String()
	}
	return string(topology.StableJSON(v))
}

// forbidRemovals returns a classifier for a list to which items can be added in place, but from which none can be removed.
func forbidRemovals[T comparable](reason condition.Condition) changeClassifier[[]T] {
	return func(want, have []T) (Effect, condition.Condition) {
		if slices.ContainsFunc(have, func(v T) bool { return !slices.Contains(want, v) }) {
			return Forbid, reason
		}
		return InPlace, condition.Condition{}
	}
}
