package doctest

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// An Object is a JSON object, such as a JSON Schema.
type Object = map[string]any

var markdownLink = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

// Description returns text with each Markdown link replaced by its label, because an editor cannot follow the links.
func Description(text string) string { return markdownLink.ReplaceAllString(text, "$1") }

// Schema returns the JSON Schema of a YAML document, built from the yaml and doc tags of its struct.
func Schema(typ reflect.Type) Object {
	switch typ.Kind() {
	case reflect.Struct:
		properties := Object{}
		for field := range typ.Fields() {
			property := Schema(field.Type)
			property["description"] = Description(field.Tag.Get("doc"))
			properties[field.Tag.Get("yaml")] = property
		}
		return Object{"type": "object", "properties": properties, "additionalProperties": false}
	case reflect.Slice:
		return Object{"type": "array", "items": Schema(typ.Elem())}
	case reflect.Pointer:
		return Schema(typ.Elem())
	case reflect.String:
		return Object{"type": "string"}
	case reflect.Int:
		return Object{"type": "integer"}
	case reflect.Float64:
		return Object{"type": "number"}
	}
	return Object{}
}

// SchemaFile compares a file with a schema, or rewrites it if update is set.
func SchemaFile(t *testing.T, path, title string, schema Object, update bool) {
	t.Helper()
	schema["$schema"], schema["title"] = "http://json-schema.org/draft-07/schema#", title
	want, err := json.MarshalIndent(schema, "", "  ")
	if err == nil && update {
		err = os.WriteFile(path, append(want, '\n'), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(path) // a missing file is out of date
	if diff := cmp.Diff(string(got), string(want)+"\n"); diff != "" {
		t.Errorf("%s is out of date; run make golden (-file +code):\n%s", path, diff)
	}
}
