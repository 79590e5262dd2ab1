// Package formattest compares the types that Quorate stores with fixtures of their released formats.
package formattest

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// Dir has the fixtures. It is relative to the module's root.
const Dir = "internal/format/testdata/v1"

const updateVariable = "QUORATE_EXTEND_FIXTURES"

// Check fails the test unless the type of zero keeps every value of the named fixture, and stores no key that the fixture lacks.
// With QUORATE_EXTEND_FIXTURES=1 it adds new keys and new fixtures. It never accepts the loss of a value.
func Check(t testing.TB, name string, zero any) {
	t.Helper()
	file := filepath.Join(testprocess.Root(), Dir, name)

	fixture, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		fixture = []byte("null")
	} else if err != nil {
		t.Fatal(err)
	}

	decoded := reflect.New(reflect.TypeOf(zero)).Interface()
	if err := json.Unmarshal(fixture, decoded); err != nil {
		t.Fatalf("%s can no longer be read: %v", name, err)
	}
	if lost := findMissing(t, fixture, encode(t, decoded)); len(lost) > 0 {
		t.Fatalf("%s loses or changes %q; see docs/development/stored-state.md", name, lost)
	}

	sample := encode(t, newSample(t, reflect.TypeOf(zero), nil).Interface())
	added := findMissing(t, sample, fixture)
	if len(added) == 0 {
		return
	}
	if os.Getenv(updateVariable) == "" {
		t.Fatalf("the fixture %s lacks %q; read docs/development/stored-state.md, then run this test with %s=1", name, added, updateVariable)
	}

	if err := os.WriteFile(file, append(sample, '\n'), 0o600); err != nil {
		t.Fatal(err)
	}
}

func encode(t testing.TB, value any) []byte {
	t.Helper()

	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// findMissing returns the values of one JSON document that the other lacks, as PATH=VALUE.
func findMissing(t testing.TB, document, other []byte) []string {
	t.Helper()

	var want, have any
	if err := errors.Join(json.Unmarshal(document, &want), json.Unmarshal(other, &have)); err != nil {
		t.Fatal(err)
	}

	found := listValues("", have)
	return slices.DeleteFunc(listValues("", want), func(value string) bool { return slices.Contains(found, value) })
}

func listValues(path string, value any) (values []string) {
	switch value := value.(type) {
	case nil:
		return nil
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			values = append(values, listValues(path+"."+key, value[key])...)
		}
	case []any:
		for _, element := range value {
			values = append(values, listValues(path+"[]", element)...)
		}
	default:
		values = []string{fmt.Sprintf("%s=%#v", path, value)}
	}
	return values
}

// opaqueSamples are values of the types that cannot be filled field by field.
var opaqueSamples = []any{
	time.Date(2026, time.January, 2, 3, 4, 5, 0, time.UTC),
	time.Minute,
	netip.MustParsePrefix("10.0.0.0/16"),
	netip.MustParseAddr("10.0.0.1"),
	json.RawMessage(`"text"`),
}

// newSample returns a value in which every stored field is set. parents are the types that contain it, and end a recursion.
func newSample(t testing.TB, of reflect.Type, parents []reflect.Type) reflect.Value {
	if i := slices.IndexFunc(opaqueSamples, func(sample any) bool { return reflect.TypeOf(sample) == of }); i >= 0 {
		return reflect.ValueOf(opaqueSamples[i])
	}

	v := reflect.New(of).Elem()
	if slices.Contains(parents, of) {
		return v
	}
	parents = append(slices.Clip(parents), of)

	switch of.Kind() {
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(of.Elem()))
		v.Elem().Set(newSample(t, of.Elem(), parents))
	case reflect.Slice:
		v.Set(reflect.Append(v, newSample(t, of.Elem(), parents)))
	case reflect.Map:
		v.Set(reflect.MakeMap(of))
		v.SetMapIndex(newSample(t, of.Key(), parents), newSample(t, of.Elem(), parents))
	case reflect.Struct:
		fillFields(t, v, parents)
	default:
		if of.PkgPath() != "" && !isText(of) {
			t.Errorf("%s is stored as a number, which depends on the order of its constants; it is in %v", of, parents)
		}
		v.Set(reflect.ValueOf(1).Convert(of))
	}
	return v
}

func fillFields(t testing.TB, v reflect.Value, parents []reflect.Type) {
	for field, value := range v.Fields() {
		tag := field.Tag.Get("json")
		if field.Anonymous && tag == "" && value.Kind() == reflect.Struct {
			fillFields(t, value, parents)
			continue
		}
		if !field.IsExported() || tag == "-" {
			continue
		}

		hasKey := tag != "" && tag[0] != ','
		if !hasKey && !field.Anonymous && !isText(v.Type()) {
			t.Errorf("%s.%s is stored under its Go name; give it a json tag", v.Type(), field.Name)
		}
		value.Set(newSample(t, field.Type, parents))
	}
}

func isText(of reflect.Type) bool { return of.Implements(reflect.TypeFor[encoding.TextMarshaler]()) }
