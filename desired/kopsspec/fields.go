package kopsspec

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A Field is the path of a field in kops's schema: a kind, then the keys that lead to the field, as in Cluster spec subnets []
// zone.
type Field []string

// The steps of a [Field] that stand for each item of a list, and for each value of a map with free keys.
const (
	EachItem  = "[]"
	EachValue = "{}"
)

// String returns the field's key in [Fields].
func (f Field) String() string { return strings.Join(f, " ") }

// Child returns the field with the given key inside f. A long key is truncated, and one with special characters is quoted.
func (f Field) Child(key string) Field {
	if key = truncate(key); !plainKey.MatchString(key) {
		key = strconv.Quote(key)
	}
	return f.withStep(key)
}

// Key returns the last key of the field, without the quotes that [Field.Child] may have added.
func (f Field) Key() string {
	if key, err := strconv.Unquote(f[len(f)-1]); err == nil {
		return key
	}
	return f[len(f)-1]
}

func (f Field) parent() Field { return f[:len(f)-1] }

// parentType returns the type that the parent must have for the field to exist.
func (f Field) parentType() string {
	switch f[len(f)-1] {
	case EachItem:
		return TypeList
	case EachValue:
		return TypeMap
	}
	return TypeObject
}

func (f Field) withStep(step string) Field { return append(slices.Clip(f), step) }

// Fields maps [Field.String] to the field's type in one version of kops, for the fields that were probed so far: tried on that
// kops with test values, to learn their types from its errors. A type is one of the constants below, or string, bool, duration,
// quantity, intOrString, float64 or the name of a Go integer type.
type Fields map[string]string

// The non-scalar types in [Fields].
const (
	TypeObject = "object"
	TypeList   = "list"
	TypeMap    = "map"
	// TypeAny accepts every value.
	TypeAny = "any"
	// TypeNone marks a field that kops does not have. It becomes TypeUnknown once the fields with similar names have been
	// probed, for suggestions.
	TypeNone    = "none"
	TypeUnknown = "unknown"
)

// Missing yields the fields of the documents that have no type yet, or have [TypeNone]. It yields each field once, parents
// first. Below a field without a type it guesses the structure from the document, so that one run of kops is usually enough.
// For a field that kops lacks, it yields the places where its key may belong, and its other name.
func (f Fields) Missing(documents []Source) iter.Seq[Field] {
	return func(yield func(Field) bool) {
		seen := map[string]bool{}
		searches := 0
		for current := range f.walk(documents) {
			var missing []Field
			switch typ := f.typeOf(current.field); {
			case typ == "" || typ == TypeNone:
				missing = []Field{current.field}
			case typ == TypeUnknown && searches < maxPlaceSearches:
				searches++
				missing = f.listUnprobed(slices.Concat(f.listNearbyPlaces(current), current.field.listSynonyms()))
			}

			for _, field := range missing {
				if !seen[field.String()] && !yield(field) {
					return
				}
				seen[field.String()] = true
			}
		}
	}
}

// CountUnprobed returns how many fields of the documents are sure to need a probe. It leaves out those that [Fields.Missing]
// only guesses, which may turn out to be the keys of a map, or to be inside a field that kops lacks.
func (f Fields) CountUnprobed(documents []Source) int {
	unprobed := map[string]bool{}
	for current := range f.walk(documents) {
		if f.typeOf(current.field) == "" && f.typeOf(current.field.parent()) != "" {
			unprobed[current.field.String()] = true
		}
	}
	return len(unprobed)
}

// walk yields the values of the documents, parents first.
func (f Fields) walk(documents []Source) iter.Seq[fieldValue] {
	return func(yield func(fieldValue) bool) {
		var queue []fieldValue
		for _, d := range documents {
			if d.root != nil {
				queue = append(queue, fieldValue{field: Field{d.kind}, value: d.root})
			}
		}

		for ; len(queue) > 0; queue = queue[1:] {
			current := queue[0]
			if !yield(current) {
				return
			}
			queue = append(queue, current.children(f.typeOf(current.field))...)
		}
	}
}

// A fieldValue is a value in a document, and the field that it sets.
type fieldValue struct {
	field Field
	value *value
	// siblings are the entries of the object that has the field. They are nil in a list or a map.
	siblings []field
}

// children returns the items or entries of v, given its type. If typ is empty, it treats a YAML mapping as an object.
func (v fieldValue) children(typ string) (children []fieldValue) {
	if typ == "" || typ == TypeList {
		for _, item := range v.value.items {
			children = append(children, fieldValue{field: v.field.withStep(EachItem), value: item})
		}
	}

	for _, child := range v.value.fields {
		switch typ {
		case TypeMap:
			children = append(children, fieldValue{field: v.field.withStep(EachValue), value: child.value})
		case "", TypeObject:
			children = append(children, fieldValue{field: v.field.Child(child.key), value: child.value, siblings: v.value.fields})
		}
	}
	return children
}

// typeOf returns the recorded type of a field, or "" if there is none. The root of a document is always an object.
func (f Fields) typeOf(field Field) string {
	if len(field) == 1 {
		return TypeObject
	}
	return f[field.String()]
}

// Add records the type of a field. It ignores a field that does not fit its parent's type, such as a list item below an object.
// That happens when [Fields.Missing] guessed wrong.
func (f Fields) Add(field Field, typ string) {
	if f.typeOf(field.parent()) == field.parentType() {
		f[field.String()] = typ
	}
}

// ErrTooManyFields means that the documents have too many distinct fields to probe kops for all of them.
var ErrTooManyFields = errors.New("the manifests have thousands of different fields, far more than kops knows; " +
	"remove those that are not kops's")

// A Schema checks documents against [Fields].
type Schema struct {
	kinds  *schema
	fields Fields
}

// Schema builds a schema from the fields. f must cover the documents that will be checked, because the schema reports any other
// field as unknown to kops.
func (f Fields) Schema() Schema {
	root := &schema{fields: map[string]*schema{}}
	byKey := map[string]*schema{}
	for kind := range kindSchemas() {
		root.fields[kind] = &schema{fields: map[string]*schema{}}
		byKey[kind] = root.fields[kind]
	}

	for _, key := range slices.Sorted(maps.Keys(f)) { // a parent is a prefix, so it comes first
		if f[key] == TypeNone || f[key] == TypeUnknown {
			continue
		}
		child := newSchemaOfType(f[key])
		byKey[key] = child

		// The key is a [Field.String], so its last step follows the last space.
		lastSpace := strings.LastIndexByte(key, ' ')
		parentKey := key[:max(lastSpace, 0)]
		if parent := byKey[parentKey]; parent != nil {
			parent.setChild(key[lastSpace+1:], child)
		}
	}
	return Schema{kinds: root, fields: f}
}

// Check returns the document's spec without its unknown fields and values of the wrong type, and a problem for each of those.
func (s Schema) Check(document Source) (spec map[string]any, problems []Problem) {
	if document.root == nil {
		return nil, nil
	}

	c := newChecker(document.file)
	c.places = s.fields.findMisplaced(document)
	tree, _ := c.checkValue(document.root, s.kinds.fields[document.kind], "").(map[string]any)
	spec, _ = tree["spec"].(map[string]any)
	return spec, c.problems
}
