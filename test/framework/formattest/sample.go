package formattest

import (
	"encoding"
	"encoding/json"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"
)

// Sample returns a value in which every field is set, for the type of a tag's value.
func Sample[T any](t testing.TB) T {
	t.Helper()
	return sampler{t: t}.newSample(reflect.TypeFor[T](), nil).Interface().(T)
}

// A sampler fills values. With isJSON, it also fails the test for a field whose encoding would depend on the source's layout.
type sampler struct {
	t      testing.TB
	isJSON bool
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
func (s sampler) newSample(of reflect.Type, parents []reflect.Type) reflect.Value {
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
		v.Elem().Set(s.newSample(of.Elem(), parents))
	case reflect.Slice:
		v.Set(reflect.Append(v, s.newSample(of.Elem(), parents)))
	case reflect.Map:
		v.Set(reflect.MakeMap(of))
		v.SetMapIndex(s.newSample(of.Key(), parents), s.newSample(of.Elem(), parents))
	case reflect.Struct:
		s.fillFields(v, parents)
	default:
		if of.PkgPath() != "" && !isText(of) {
			s.t.Errorf("%s is stored as a number, which depends on the order of its constants; it is in %v", of, parents)
		}
		v.Set(reflect.ValueOf(1).Convert(of))
	}
	return v
}

func (s sampler) fillFields(v reflect.Value, parents []reflect.Type) {
	for field, value := range v.Fields() {
		tag := field.Tag.Get("json")
		if field.Anonymous && tag == "" && value.Kind() == reflect.Struct {
			s.fillFields(value, parents)
			continue
		}
		if !field.IsExported() || tag == "-" {
			continue
		}

		hasKey := tag != "" && tag[0] != ','
		if s.isJSON && !hasKey && !field.Anonymous && !isText(v.Type()) {
			s.t.Errorf("%s.%s is stored under its Go name; give it a json tag", v.Type(), field.Name)
		}
		value.Set(s.newSample(field.Type, parents))
	}
}

func isText(of reflect.Type) bool { return of.Implements(reflect.TypeFor[encoding.TextMarshaler]()) }
