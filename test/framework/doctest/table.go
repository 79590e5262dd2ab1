// Package doctest checks that the tables in the documentation match the code.
//
// Start with [Table]. The code is the source of truth, and `make golden` regenerates the tables from it.
package doctest

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Table compares rows with the first table below a heading of a Markdown page. If update is set, it rewrites the table instead.
func Table(t *testing.T, path, heading string, rows [][]string, update bool) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`(?m)^#+ ` + regexp.QuoteMeta(heading) + `\n(?s:.*?)^\| ---.*\n((?:\|.*\n)*)`).FindSubmatchIndex(page)
	if match == nil {
		t.Fatalf("%s has no table below %q", path, heading)
	}
	var table strings.Builder
	for _, cells := range rows {
		table.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	if update {
		if err := os.WriteFile(path, []byte(string(page[:match[2]])+table.String()+string(page[match[3]:])), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(string(page[match[2]:match[3]]), table.String()); diff != "" {
		t.Errorf("%s is out of date; run make golden (-page +code):\n%s", path, diff)
	}
}

// Keys returns a table row for each YAML key of a struct, with its doc tag. Nested keys follow their parent.
func Keys(t *testing.T, document reflect.Type, prefix string) (rows [][]string) {
	for field := range document.Fields() {
		key, fieldType := prefix+field.Tag.Get("yaml"), field.Type
		if fieldType.Kind() == reflect.Slice {
			key, fieldType = key+"[]", fieldType.Elem()
		}
		if field.Tag.Get("doc") == "" {
			t.Errorf("%s has no doc tag", key)
		}
		rows = append(rows, []string{"`" + key + "`", field.Tag.Get("doc")})
		if fieldType.Kind() == reflect.Struct {
			rows = append(rows, Keys(t, fieldType, key+".")...)
		}
	}
	return rows
}
