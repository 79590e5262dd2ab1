package stabletest

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// Fields returns the path of each field that a type is encoded with, such as "findings[].code", after the prefix. tag is json or
// yaml. It does not enter maps, or types that encode themselves.
func Fields(prefix string, typ reflect.Type, tag string) []string {
	paths := listFields(typ, tag, nil)
	for i, path := range paths {
		paths[i] = prefix + strings.TrimPrefix(path, ".")
	}
	return paths
}

// listFields returns paths that begin with "." or "[]". outer are the enclosing types, which end a recursion.
func listFields(typ reflect.Type, tag string, outer []reflect.Type) (paths []string) {
	if slices.Contains(outer, typ) || encodesItself(typ) {
		return nil
	}
	outer = append(slices.Clip(outer), typ)

	switch typ.Kind() {
	case reflect.Pointer:
		return listFields(typ.Elem(), tag, outer)
	case reflect.Slice, reflect.Array:
		return addPrefix("[]", listFields(typ.Elem(), tag, outer))
	case reflect.Struct:
		for field := range typ.Fields() {
			paths = append(paths, listField(field, tag, outer)...)
		}
		return paths
	default:
		return nil
	}
}

func listField(field reflect.StructField, tag string, outer []reflect.Type) []string {
	name, _, _ := strings.Cut(field.Tag.Get(tag), ",")
	if field.Anonymous && name == "" {
		return listFields(field.Type, tag, outer)
	}
	if name == "-" || !field.IsExported() {
		return nil
	}

	path := "." + cmp.Or(name, field.Name)
	return append([]string{path}, addPrefix(path, listFields(field.Type, tag, outer))...)
}

func encodesItself(typ reflect.Type) bool {
	return typ.Implements(reflect.TypeFor[json.Marshaler]()) || typ.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func addPrefix(prefix string, paths []string) []string {
	for i := range paths {
		paths[i] = prefix + paths[i]
	}
	return paths
}
