package kopsspec

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// A Field is a place in kops's documents: a kind, and the keys that lead there, as in Cluster spec subnets [] zone.
type Field []string

// The steps of a [Field] that stand for each item of a list, and for each value of a map with free keys.
const (
	EachItem  = "[]"
	EachValue = "{}"
)

// String is the field's key in [Fields].
func (f Field) String() string { return strings.Join(f, " ") }

// Child is the field of that name in an object.
func (f Field) Child(key string) Field {
	if key = abridge(key); !plainKey.MatchString(key) {
		key = strconv.Quote(key)
	}
	return f.step(key)
}

// Key is the last key as the document spells it.
func (f Field) Key() string {
	if key, err := strconv.Unquote(f[len(f)-1]); err == nil {
		return key
	}
	return f[len(f)-1]
}

func (f Field) step(step string) Field { return append(slices.Clip(f), step) }

// Fields are the types that one version of kops gives to fields, as far as it was asked. A type is one of the constants below, or
// string, bool, duration, quantity, intOrString, float64 or the name of an integer type of Go.
type Fields map[string]string

// The types of [Fields] that are no scalars.
const (
	TypeObject = "object"
	TypeList   = "list"
	TypeMap    = "map"
	// TypeAny is not checked here.
	TypeAny = "any"
	// TypeNone is that of a field that kops does not have. It becomes TypeUnknown once the fields with similar names are known.
	TypeNone    = "none"
	TypeUnknown = "unknown"
)

// Missing yields the fields of the documents that have no type yet, or [TypeNone], each once and parents first. Below such a
// field it guesses from the document, so that kops is usually asked only once.
func (f Fields) Missing(documents []Source) iter.Seq[Field] {
	return func(yield func(Field) bool) {
		var queue []fieldValue
		for _, d := range documents {
			if d.root != nil {
				queue = append(queue, fieldValue{Field{d.kind}, d.root})
			}
		}
		for seen := map[string]bool{}; len(queue) > 0; queue = queue[1:] {
			at := queue[0]
			typ := f.typeOf(at.field)
			key := at.field.String()
			if (typ == "" || typ == TypeNone) && !seen[key] && !yield(at.field) {
				return
			}
			seen[key], queue = true, append(queue, at.children(typ)...)
		}
	}
}

type fieldValue struct {
	field Field
	value *value
}

// children are the values inside one of that type, which may be unknown.
func (v fieldValue) children(typ string) (children []fieldValue) {
	if typ == "" || typ == TypeList {
		for _, item := range v.value.items {
			children = append(children, fieldValue{v.field.step(EachItem), item})
		}
	}
	for _, child := range v.value.fields {
		switch typ {
		case TypeMap:
			children = append(children, fieldValue{v.field.step(EachValue), child.value})
		case "", TypeObject:
			children = append(children, fieldValue{v.field.Child(child.key), child.value})
		}
	}
	return children
}

func (f Fields) typeOf(field Field) string {
	if len(field) == 1 {
		return TypeObject
	}
	return f[field.String()]
}

// Add records the type of a field, unless its parent shows that the guess of [Fields.Missing] was wrong.
func (f Fields) Add(field Field, typ string) {
	parent := map[string]string{EachItem: TypeList, EachValue: TypeMap}[field[len(field)-1]]
	if parent == "" {
		parent = TypeObject
	}
	if f.typeOf(field[:len(field)-1]) == parent {
		f[field.String()] = typ
	}
}

// ErrTooManyFields is a problem of documents whose fields are too many to ask kops about.
var ErrTooManyFields = errors.New("the manifests have thousands of different fields, far more than kops knows; remove those that are not kops's")

// A Schema checks documents against [Fields].
type Schema struct{ kinds *schema }

// Schema needs the fields of the documents that it will check: it takes any other for one that kops does not have.
func (f Fields) Schema() Schema {
	root := &schema{fields: map[string]*schema{}}
	byKey := map[string]*schema{}
	for kind := range kinds() {
		root.fields[kind] = &schema{fields: map[string]*schema{}}
		byKey[kind] = root.fields[kind]
	}
	for _, key := range slices.Sorted(maps.Keys(f)) { // a parent is a prefix, so it comes first
		s := &schema{}
		cut := strings.LastIndexByte(key, ' ')
		switch f[key] {
		case TypeNone, TypeUnknown:
			continue
		case TypeObject:
			s.fields = map[string]*schema{}
		case TypeList:
			s.list = &schema{scalar: TypeAny}
		case TypeMap:
			s.each = &schema{scalar: TypeAny}
		default:
			s.scalar = f[key]
		}
		byKey[key] = s
		switch parent := byKey[key[:max(cut, 0)]]; {
		case parent == nil:
		case parent.list != nil:
			parent.list = s
		case parent.each != nil:
			parent.each = s
		case parent.fields != nil:
			parent.fields[key[cut+1:]] = s
		}
	}
	return Schema{root}
}

// Check returns the unknown fields and the values of a wrong type in a document, and its spec without them.
func (s Schema) Check(document Source) (spec map[string]any, problems []Problem) {
	if document.root == nil {
		return nil, nil
	}
	c := newChecker(document.file)
	c.booleans = document.booleans
	tree, _ := c.check(document.root, s.kinds.fields[document.kind], "").(map[string]any)
	spec, _ = tree["spec"].(map[string]any)
	return spec, c.found
}

// untyped reads a value that only kops has a type for, as kops's YAML parser would, and records the positions in it.
func (c *checker) untyped(v *value, path string) any {
	switch v.kind {
	case yaml.MappingNode:
		return c.checkMap(v, untypedSchema, path)
	case yaml.SequenceNode:
		return c.checkList(v, untypedSchema, path)
	}
	if _, is := v.boolean(); is {
		c.booleans[path] = true
	}
	return plainValue(v)
}

const typeUntyped = "untyped"

var untypedSchema = &schema{list: &schema{scalar: typeUntyped}, each: &schema{scalar: typeUntyped}}
