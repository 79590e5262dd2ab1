package diff

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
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
	classify := func(_, _ any) (Effect, condition.Condition) { return effect, reason }

	return func(want, have topology.Resource) []FieldChange {
		var changes []FieldChange
		for _, name := range names {
			compare := classifyField(name, classify)
			changes = append(changes, compare(want, have)...)
		}
		return changes
	}
}

// classifyField returns a comparator for one field whose effect depends on the old and new values.
func classifyField[V any](name string, classify changeClassifier[V]) fieldComparator {
	return func(want, have topology.Resource) []FieldChange {
		wanted := fieldValue(want, name)
		current := fieldValue(have, name)
		// DeepEqual goes first, because it is much cheaper, and most fields are equal.
		if reflect.DeepEqual(wanted, current) || cmp.Equal(wanted, current, equalOptions) {
			return nil
		}

		effect, reason := classify(wanted.(V), current.(V))
		return []FieldChange{{
			Path:   name,
			Have:   formatValue(current),
			Want:   formatValue(wanted),
			Effect: effect,
			Reason: reason,
		}}
	}
}

// compareWith adapts a comparison function for one resource type to a fieldComparator.
func compareWith[T topology.Resource](compare func(want, have T) []FieldChange) fieldComparator {
	return func(want, have topology.Resource) []FieldChange { return compare(want.(T), have.(T)) }
}

// missingTags reports tags that are missing or have a different value. It ignores extra tags, because both kops and Kubernetes
// tag networking resources.
func missingTags(want, have topology.Resource) []FieldChange {
	wantTags := topology.TagsOf(want)
	return tagChanges(slices.Sorted(maps.Keys(wantTags)), wantTags, topology.TagsOf(have))
}

// exactTags reports every tag that is missing, extra, or has a different value.
func exactTags(want, have topology.Resource) []FieldChange {
	wantTags := topology.TagsOf(want)
	haveTags := topology.TagsOf(have)
	return tagChanges(lists.UnionKeys(wantTags, haveTags), wantTags, haveTags)
}

// tagChanges compares the tags with the given keys.
func tagChanges(keys []string, want, have topology.Tags) []FieldChange {
	var changes []FieldChange
	for _, key := range keys {
		wanted := formatTag(want, key)
		current := formatTag(have, key)
		if wanted != current {
			changes = append(changes, FieldChange{Path: "tags[" + key + "]", Have: current, Want: wanted, Effect: InPlace})
		}
	}
	return changes
}

// formatTag returns the value of a tag in quotes, so that an empty value differs from a missing tag, for which it returns "".
func formatTag(tags topology.Tags, key string) string {
	value, found := tags[key]
	if !found {
		return ""
	}
	return strconv.Quote(value)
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
		if removed := lists.Subtract(have, want); len(removed) > 0 {
			return Forbid, reason
		}
		return InPlace, condition.Condition{}
	}
}

// A fieldKey identifies a field by the type of its resource and its JSON name.
type fieldKey struct {
	resource reflect.Type
	name     string
}

// fieldIndexes caches the struct field index for each fieldKey. Without it, parsing struct tags took a third of a comparison's
// time.
var fieldIndexes sync.Map

// findField returns the index of the struct field that a path such as "max" or "tags[Name]" begins with, or -1.
func findField(r topology.Resource, path string) int {
	name, _, _ := strings.Cut(path, "[")
	key := fieldKey{resource: reflect.TypeOf(r), name: name}
	if index, found := fieldIndexes.Load(key); found {
		return index.(int)
	}

	for field := range key.resource.Fields() {
		if jsonNameOf(field) == name {
			fieldIndexes.Store(key, field.Index[0])
			return field.Index[0]
		}
	}
	return -1
}

// fieldValue returns the value of the field with the given JSON name. It panics if there is no such field.
func fieldValue(r topology.Resource, name string) any {
	index := findField(r, name)
	if index < 0 {
		panic(fmt.Sprintf("%T has no field %s", r, name))
	}
	return reflect.ValueOf(r).Field(index).Interface()
}

// rewriteFields copies a resource, calls edit with the JSON name and the settable value of each field, and returns the copy.
func rewriteFields(r topology.Resource, edit func(name string, field reflect.Value)) topology.Resource {
	copied := settableCopy(r)
	for field, value := range copied.Fields() {
		if name := jsonNameOf(field); name != "" && name != "-" {
			edit(name, value)
		}
	}
	return copied.Interface().(topology.Resource)
}

// CopyFields returns a copy of to in which the fields that are selected by their JSON name have the values of from, or zero values
// if from is nil.
func CopyFields(to, from topology.Resource, isSelected func(name string) bool) topology.Resource {
	return rewriteFields(to, func(name string, field reflect.Value) {
		if !isSelected(name) {
			return
		}

		if from == nil {
			field.SetZero()
		} else {
			field.Set(reflect.ValueOf(fieldValue(from, name)))
		}
	})
}

// settableCopy returns a shallow copy of a resource whose fields can be set.
func settableCopy(r topology.Resource) reflect.Value {
	copied := reflect.New(reflect.TypeOf(r)).Elem()
	copied.Set(reflect.ValueOf(r))
	return copied
}

func jsonNameOf(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return name
}
