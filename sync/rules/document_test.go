package rules

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/test/framework/doctest"
)

// recordSetKeys records, for each YAML key below v, whether it has a non-zero value anywhere.
func recordSetKeys(v reflect.Value, path string, set map[string]bool) {
	set[path] = set[path] || !v.IsZero()
	if v.Kind() == reflect.Slice {
		for i := range v.Len() {
			recordSetKeys(v.Index(i), path, set)
		}
	}
	if v.Kind() == reflect.Struct {
		for field, value := range v.Fields() {
			recordSetKeys(value, path+"."+field.Tag.Get("yaml"), set)
		}
	}
}

func TestDocumentedExampleUsesEveryKeyAndNoUnknownKey(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/rules.md")
	if err != nil {
		t.Fatal(err)
	}
	decoder := yaml.NewDecoder(strings.NewReader(regexp.MustCompile(`    apiVersion:.*\n(    .*\n)+`).FindString(string(page))))
	decoder.KnownFields(true)
	var example document
	if err := decoder.Decode(&example); err != nil {
		t.Fatal(err)
	}
	set := map[string]bool{}
	recordSetKeys(reflect.ValueOf(example), "", set)
	for key, shown := range set {
		if !shown {
			t.Errorf("the example in docs/reference/rules.md lacks %s", key)
		}
	}
}

func TestDocumentedKeyTableIsUpToDate(t *testing.T) {
	doctest.Table(t, "../../docs/reference/rules.md", "All keys", doctest.Keys(t, reflect.TypeFor[document](), ""), *update)
}

func TestJSONSchemaIsUpToDate(t *testing.T) {
	schema := doctest.Schema(reflect.TypeFor[document]())
	properties := schema["properties"].(doctest.Object)
	properties["apiVersion"], properties["kind"] = doctest.Object{"const": "quorate.dev/v1"}, doctest.Object{"const": "Rules"}
	schema["required"] = []string{"apiVersion", "kind"}
	doctest.SchemaFile(t, "../../docs/public/schemas/quorate.json", "quorate.yaml", schema, *update)
}
