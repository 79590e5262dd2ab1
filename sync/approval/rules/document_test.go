package rules

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/sim/doctest"
)

// noteKeys records for each key below v whether any place sets it.
func noteKeys(v reflect.Value, path string, set map[string]bool) {
	set[path] = set[path] || !v.IsZero()
	if v.Kind() == reflect.Slice {
		for i := range v.Len() {
			noteKeys(v.Index(i), path, set)
		}
	}
	if v.Kind() == reflect.Struct {
		for field, value := range v.Fields() {
			noteKeys(value, path+"."+field.Tag.Get("yaml"), set)
		}
	}
}

func TestTheExampleOnThePageHasEveryKeyAndNoOther(t *testing.T) {
	page, err := os.ReadFile("../../../docs/rules.md")
	if err != nil {
		t.Fatal(err)
	}
	decoder := yaml.NewDecoder(strings.NewReader(regexp.MustCompile(`    apiVersion:.*\n(    .*\n)+`).FindString(string(page))))
	decoder.KnownFields(true)
	var example document
	if err := decoder.Decode(&example); err != nil {
		t.Fatal(err)
	}
	set := map[string]bool{".signatures": true} // it has a page of its own
	noteKeys(reflect.ValueOf(example), "", set)
	for key, shown := range set {
		if !shown {
			t.Errorf("the example in docs/rules.md lacks %s", key)
		}
	}
}

// keysOf lists the keys of a document, each followed by those below it.
func keysOf(t *testing.T, document reflect.Type, prefix string) (rows [][]string) {
	for field := range document.Fields() {
		key, of := prefix+field.Tag.Get("yaml"), field.Type
		if of.Kind() == reflect.Slice {
			key, of = key+"[]", of.Elem()
		}
		if field.Tag.Get("doc") == "" {
			t.Errorf("%s has no doc tag", key)
		}
		rows = append(rows, []string{"`" + key + "`", field.Tag.Get("doc")})
		if of.Kind() == reflect.Struct {
			rows = append(rows, keysOf(t, of, key+".")...)
		}
	}
	return rows
}

func TestTheTableOfKeysIsWrittenFromTheDocument(t *testing.T) {
	doctest.Table(t, "../../../docs/rules.md", "All keys", keysOf(t, reflect.TypeFor[document](), ""), *update)
}
