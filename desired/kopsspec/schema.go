package kopsspec

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"sync"

	"github.com/agext/levenshtein"
	"go.yaml.in/yaml/v4"
)

// A schema describes the type of one value. Exactly one of scalar, listItem, mapValue and fields is set.
type schema struct {
	scalar   string             // a type of [Fields]: string, bool, int32, quantity, duration, …
	listItem *schema            // the items of a list
	mapValue *schema            // the values of a map with free keys
	fields   map[string]*schema // the fields of an object
	// open allows the object to have additional fields, which only kops knows.
	open bool
}

// kindSchemas returns, for each kind of document, the schema of the fields that Quorate reads.
var kindSchemas = sync.OnceValue(func() map[string]*schema {
	return map[string]*schema{
		KindCluster:       openSchemaOf(reflect.TypeFor[Cluster]()),
		KindInstanceGroup: openSchemaOf(reflect.TypeFor[InstanceGroup]()),
		KindSSHCredential: openSchemaOf(reflect.TypeFor[SSHCredential]()),
	}
})

// openSchemaOf derives a schema from a Go type with json tags. Its objects are open, because Quorate's structs have only some
// of kops's fields.
func openSchemaOf(t reflect.Type) *schema {
	switch t.Kind() {
	case reflect.Slice:
		return &schema{listItem: openSchemaOf(t.Elem())}
	case reflect.Map:
		return &schema{mapValue: openSchemaOf(t.Elem())}
	case reflect.Pointer:
		return openSchemaOf(t.Elem())
	case reflect.Interface:
		return &schema{scalar: "intOrString"}
	case reflect.Int:
		return &schema{scalar: "int32"} // kops has a few larger ones, but no value of these fields needs that
	case reflect.Struct:
		s := &schema{fields: map[string]*schema{}, open: true}
		for f := range t.Fields() {
			if name := f.Tag.Get("json"); name != "-" {
				s.fields[name] = openSchemaOf(f.Type)
			}
		}
		return s
	}
	return &schema{scalar: t.Kind().String()}
}

// newSchemaOfType returns the schema of a type in [Fields], without any children.
func newSchemaOfType(typ string) *schema {
	switch typ {
	case TypeObject:
		return &schema{fields: map[string]*schema{}}
	case TypeList:
		return &schema{listItem: &schema{scalar: TypeAny}}
	case TypeMap:
		return &schema{mapValue: &schema{scalar: TypeAny}}
	}
	return &schema{scalar: typ}
}

// setChild sets the schema of a list's items, of a map's values, or of the named field of an object.
func (s *schema) setChild(name string, child *schema) {
	switch {
	case s.listItem != nil:
		s.listItem = child
	case s.mapValue != nil:
		s.mapValue = child
	case s.fields != nil:
		s.fields[name] = child
	}
}

// A checker validates one document against a schema. Its methods return valid values as plain Go values, ready to be decoded
// into structs. They record a problem for each invalid value, and omit it from the result.
type checker struct {
	Source
	strict   bool // for Quorate's own files, where every unknown field is an error
	problems []Problem
	// places says where each misplaced key belongs, by its value; see [Fields.findMisplaced].
	places map[*value]string
}

func newChecker(file string) checker {
	return checker{Source: Source{
		file:      file,
		start:     Position{File: file, Line: 1, Column: 1},
		positions: map[string]Position{},
		scalars:   map[string]*value{},
	}}
}

func (c *checker) errorf(v *value, path, format string, args ...any) {
	c.problems = append(c.problems, newSyntaxError(c.positionOf(v), path, fmt.Sprintf(format, args...)))
}

// checkValue validates v against s, records its position, and returns it as a plain Go value. It returns nil for a value of the
// wrong type, and for null. Mappings keep their null entries: a label without a value is still a label.
func (c *checker) checkValue(v *value, s *schema, path string) any {
	if v.isNull() {
		return nil
	}

	if v.kind == yaml.ScalarNode || c.positions[path].Line == 0 {
		c.positions[path] = c.positionOf(v)
	}
	if v.kind == yaml.ScalarNode {
		c.scalars[path] = v
	}

	switch {
	case s.listItem != nil:
		return c.checkList(v, s, path)
	case s.mapValue != nil:
		return c.checkMap(v, s, path)
	case s.fields != nil:
		return c.checkObject(v, s, path)
	case s.scalar == TypeAny:
		return plainValue(v)
	case s.scalar == typeUntyped:
		return c.checkUntyped(v, path)
	}
	return c.checkScalar(v, s, path)
}

func (c *checker) checkList(v *value, s *schema, path string) any {
	if v.kind != yaml.SequenceNode {
		c.errorf(v, path, "expected a list, found %s; start each item with a dash", v.describe())
		return nil
	}

	list := make([]any, len(v.items))
	for i, item := range v.items {
		list[i] = c.checkValue(item, s.listItem, fmt.Sprintf("%s[%d]", path, i))
	}
	return list
}

func (c *checker) checkMap(v *value, s *schema, path string) any {
	if v.kind != yaml.MappingNode {
		c.errorf(v, path, "expected a mapping of names to values, found %s", v.describe())
		return nil
	}

	entries := map[string]any{}
	for _, entry := range v.fields {
		at := JoinYAMLPath(path, entry.key)
		c.positions[at] = c.positionOfKey(entry)
		if got := c.checkValue(entry.value, s.mapValue, at); got != nil || entry.value.isNull() {
			entries[entry.key] = got
		}
	}
	return entries
}

func (c *checker) checkObject(v *value, s *schema, path string) any {
	if v.kind != yaml.MappingNode {
		c.errorf(v, path, "expected a mapping of fields, found %s", v.describe())
		return nil
	}

	object := map[string]any{}
	for _, entry := range v.fields {
		at := JoinYAMLPath(path, entry.key)
		known, ok := s.fields[entry.key]
		if !ok && !s.open {
			c.reportUnknownField(entry, s, at)
			continue
		}
		if !ok {
			known = untypedSchema.mapValue
		}

		if !entry.value.isNull() {
			// A list or mapping starts on the line after its key; the key is what authors search for.
			c.positions[at] = c.positionOfKey(entry)
		}
		if got := c.checkValue(entry.value, known, at); got != nil || entry.value.isNull() {
			object[entry.key] = got
		}
	}
	return object
}

// typeUntyped is the type of fields that Quorate's structs lack. Unlike for [TypeAny], positions inside them are recorded.
const typeUntyped = "untyped"

var untypedSchema = &schema{listItem: &schema{scalar: typeUntyped}, mapValue: &schema{scalar: typeUntyped}}

// checkUntyped converts a value whose type only kops knows, and records the positions inside it.
func (c *checker) checkUntyped(v *value, path string) any {
	switch v.kind {
	case yaml.MappingNode:
		return c.checkMap(v, untypedSchema, path)
	case yaml.SequenceNode:
		return c.checkList(v, untypedSchema, path)
	}
	return v.scalar
}

// maxSuggestions is the number of problems after which no more field names are suggested. It bounds the work on a document that
// is not a kops manifest at all.
const maxSuggestions = 1000

// reportUnknownField records a field that the schema lacks, and that kops would drop silently. It is an error if the name
// resembles a known field or belongs elsewhere, or in strict mode. Otherwise it is a warning.
func (c *checker) reportUnknownField(entry field, s *schema, path string) {
	// Manifests from older kops versions have many obsolete fields, which have no effect on the cluster.
	severity := Warning
	owner := "kops v1alpha2"
	remedy := "kops would ignore it, so remove it"
	if c.strict {
		severity = Error
		owner = "Quorate"
		remedy = "remove it"
	}

	var meant, flattened string
	var isSynonym bool
	if len(c.problems) < maxSuggestions {
		meant, isSynonym = s.suggestField(entry.key)
		flattened = s.findFlattened(entry)
	}

	if flattened != "" {
		severity = Error
		remedy = fmt.Sprintf("write each of its settings as a field of its own, such as %q", flattened)
		meant = ""
	} else if meant != "" {
		severity = Error
		remedy = fmt.Sprintf("did you mean %q?", meant)
	}

	// maxSurge resembles maxSize, but is more likely to be misplaced.
	isSlip := meant != "" && levenshtein.Distance(strings.ToLower(entry.key), strings.ToLower(meant), nil) <= 1
	if place := c.places[entry.value]; place != "" && !isSlip && !isSynonym {
		severity = Error
		remedy = "it belongs " + place + ", so move it there"
		meant = ""
	}

	c.problems = append(c.problems, Problem{
		File:         c.file,
		Line:         entry.line,
		Column:       entry.column,
		Path:         path,
		Severity:     severity,
		Message:      fmt.Sprintf("%s has no field %q here; %s", owner, truncate(entry.key), remedy),
		Syntax:       severity == Error,
		UnknownField: true,
		Meant:        meant,
	})
}

// truncate shortens a string to 60 characters, so that a hostile value cannot fill the report.
func truncate(s string) string {
	const maxRunes = 60
	if runes := []rune(s); len(runes) > maxRunes {
		return string(runes[:maxRunes]) + "…"
	}
	return s
}

var plainKey = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// JoinYAMLPath appends a key to a YAML path. A key with special characters, such as dots or slashes, is written as ["key"].
func JoinYAMLPath(path, key string) string {
	key = truncate(key)
	switch {
	case !plainKey.MatchString(key):
		return fmt.Sprintf("%s[%q]", path, key)
	case path == "":
		return key
	}
	return path + "." + key
}
