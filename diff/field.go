package diff

import (
	"encoding/json"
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

// equalOptions is the one place that says what equal means: canonical values are
// equal if they are the same, and an empty list is the same as none.
var equalOptions = cmp.Options{
	cmpopts.EquateEmpty(),
	cmpopts.EquateComparable(topology.VPC{}.CIDR),
}

// A field compares some fields of a resource. It returns no change where want and have agree. Fields are named as in
// JSON, here and in plans; tests notice a name that there is not, and one that no table has.
type field func(want, have topology.Resource) []FieldChange

// A judge decides what a difference between two values means. Its reason is
// needed for Forbid, and optional otherwise.
type judge[V any] func(want, have V) (Effect, condition.Condition)

// on compares fields one by one; any difference has the same effect.
func on(effect Effect, names ...string) field { return alike(effect, condition.Condition{}, names) }

// forbid compares fields that may not change, with the reason and the way out.
func forbid(reason condition.Condition, names ...string) field { return alike(Forbid, reason, names) }

func alike(effect Effect, reason condition.Condition, names []string) field {
	return func(want, have topology.Resource) []FieldChange {
		var changes []FieldChange
		for _, name := range names {
			changes = append(changes, judged(name, func(_, _ any) (Effect, condition.Condition) { return effect, reason })(want, have)...)
		}
		return changes
	}
}

// judged compares a field whose effect depends on the two sides.
func judged[V any](name string, decide judge[V]) field {
	return func(want, have topology.Resource) []FieldChange {
		w := valueOf(want, name)
		h := valueOf(have, name)
		if reflect.DeepEqual(w, h) || cmp.Equal(w, h, equalOptions) { // the first is far cheaper, and most fields agree
			return nil
		}
		effect, reason := decide(w.(V), h.(V))
		return []FieldChange{{Path: name, Have: text(h), Want: text(w), Effect: effect, Reason: reason}}
	}
}

type fieldKey struct {
	resource reflect.Type
	name     string
}

// fieldIndexes caches the index of each fieldKey. Parsing the tags again for every field was a third of a comparison.
var fieldIndexes sync.Map

func valueOf(r topology.Resource, name string) any {
	index := findField(r, name)
	if index < 0 {
		panic(fmt.Sprintf("%T has no field %s", r, name))
	}
	return reflect.ValueOf(r).Field(index).Interface()
}

// by compares as the function for a kind does.
func by[T topology.Resource](compare func(want, have T) []FieldChange) field {
	return func(want, have topology.Resource) []FieldChange { return compare(want.(T), have.(T)) }
}

// missingTags compares tags where extra ones are ignored: kops and
// Kubernetes both write tags on networking resources.
func missingTags(want, have topology.Resource) []FieldChange {
	return tagChanges(topology.Labels(want), topology.Labels(have), false)
}

// exactTags compares tags where an extra one is a difference too.
func exactTags(want, have topology.Resource) []FieldChange {
	return tagChanges(topology.Labels(want), topology.Labels(have), true)
}

func tagChanges(want, have topology.Tags, exact bool) []FieldChange {
	keys := maps.Clone(want)
	if exact {
		keys = want.With(have)
	}
	var changes []FieldChange
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		w, wanted := want[key]
		h, found := have[key]
		if wanted == found && w == h {
			continue
		}
		changes = append(changes, FieldChange{
			Path: "tags[" + key + "]", Have: quoteIf(found, h), Want: quoteIf(wanted, w), Effect: InPlace,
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

// text prints a value for display: scalars and prefixes as they are, the rest as JSON.
func text(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case fmt.Stringer:
		return v.String()
	}
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(b)
}

// onlyMore judges a list that can grow in place, and from which nothing can be taken.
func onlyMore[T comparable](reason condition.Condition) judge[[]T] {
	return func(want, have []T) (Effect, condition.Condition) {
		if slices.ContainsFunc(have, func(v T) bool { return !slices.Contains(want, v) }) {
			return Forbid, reason
		}
		return InPlace, condition.Condition{}
	}
}
