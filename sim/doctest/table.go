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

// Table compares the rows of the first table below a heading of a Markdown page, or replaces them if update is set.
func Table(t *testing.T, path, heading string, rows [][]string, update bool) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := regexp.MustCompile(`(?m)^#+ ` + regexp.QuoteMeta(heading) + `\n(?s:.*?)^\| ---.*\n((?:\|.*\n)*)`).FindSubmatchIndex(page)
	if at == nil {
		t.Fatalf("%s has no table below %q", path, heading)
	}
	var table strings.Builder
	for _, cells := range rows {
		table.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	if update {
		if err := os.WriteFile(path, []byte(string(page[:at[2]])+table.String()+string(page[at[3]:])), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(string(page[at[2]:at[3]]), table.String()); diff != "" {
		t.Errorf("%s is out of date; run make golden (-page +code):\n%s", path, diff)
	}
}

// Keys lists the YAML keys of a struct with their doc tags, each followed by those below it.
func Keys(t *testing.T, document reflect.Type, prefix string) (rows [][]string) {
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
			rows = append(rows, Keys(t, of, key+".")...)
		}
	}
	return rows
}
