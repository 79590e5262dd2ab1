package topology

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// StableJSON encodes a resource, or the value of one of its fields, in the same way in every release. Use it for whatever is
// hashed into stored state or a confirmation ID.
//
// It has a struct's [originalFields] in their listed order. A later field needs a tag with the value that it has in the clusters
// of earlier releases, and is encoded only if it has another value:
//
//	HTTPEndpoint string `json:"httpEndpoint" default:"enabled"`
//
// The default is text for a string, JSON for other types, and empty for the zero value. StableJSON panics if JSON cannot encode
// the value.
func StableJSON(value any) []byte {
	if value == nil {
		return []byte("null")
	}
	return encodeStable(reflect.ValueOf(value))
}

func encodeStable(v reflect.Value) []byte {
	var parts [][]byte

	if fields, isListed := stableFields()[v.Type()]; isListed {
		for _, field := range fields {
			if value := v.FieldByIndex(field.index); !field.omits(value) {
				parts = append(parts, fmt.Appendf(nil, "%q:%s", field.name, encodeStable(value)))
			}
		}
		return fmt.Appendf(nil, "{%s}", bytes.Join(parts, []byte(",")))
	}

	if hasStructElements(v) {
		for _, element := range v.Seq2() {
			parts = append(parts, encodeStable(element))
		}
		return fmt.Appendf(nil, "[%s]", bytes.Join(parts, []byte(",")))
	}

	data, err := json.Marshal(v.Interface())
	if err != nil {
		panic("a resource is plain data: " + err.Error())
	}
	return data
}

func hasStructElements(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Len() > 0 && v.Type().Elem().Kind() == reflect.Struct
}

// setDefaults gives their default to the fields that an earlier release has not stored. Otherwise a commit would seem to have
// changed them. stored is the JSON that v was decoded from, as maps and slices.
func setDefaults(v reflect.Value, stored any) {
	if elements, isList := stored.([]any); isList && hasStructElements(v) {
		for i, element := range elements {
			setDefaults(v.Index(i), element)
		}
	}

	members, isObject := stored.(map[string]any)
	if !isObject {
		return
	}

	for _, field := range stableFields()[v.Type()] {
		if member, found := members[field.name]; found {
			setDefaults(v.FieldByIndex(field.index), member)
		} else if field.defaultValue.IsValid() {
			v.FieldByIndex(field.index).Set(field.defaultValue)
		}
	}
}

// A stableField says how [StableJSON] encodes one field of a struct.
type stableField struct {
	name  string
	index []int
	// isOptional is set by omitempty or omitzero.
	isOptional bool
	// defaultValue is not valid for an original field.
	defaultValue reflect.Value
}

// omits reports whether the encoding leaves out the value: that of a later field if it is the default, and that of an optional
// original field if it is empty.
func (f stableField) omits(value reflect.Value) bool {
	isOriginal := !f.defaultValue.IsValid()
	if isOriginal {
		return f.isOptional && isEmpty(value)
	}
	if f.defaultValue.IsZero() {
		return isEmpty(value) // an empty slice or map counts as nil
	}
	return reflect.DeepEqual(value.Interface(), f.defaultValue.Interface())
}

func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}

// stableFields returns the fields of each struct in [originalFields], in the order in which they are encoded.
var stableFields = sync.OnceValue(func() map[reflect.Type][]stableField {
	all := map[reflect.Type][]stableField{}
	for structType, names := range originalFields {
		all[structType] = listStableFields(structType, names)
	}
	return all
})

// listStableFields returns the original fields in their given order, followed by those with a default, sorted by name.
func listStableFields(structType reflect.Type, original []string) []stableField {
	fields := make([]stableField, len(original))
	later := map[string]stableField{}

	for declared := range structType.Fields() {
		name, options, _ := strings.Cut(declared.Tag.Get("json"), ",")
		field := stableField{name: name, index: declared.Index, isOptional: strings.HasPrefix(options, "omit")}

		if i := slices.Index(original, name); i >= 0 {
			fields[i] = field
		} else if text, hasDefault := declared.Tag.Lookup("default"); hasDefault {
			field.defaultValue = parseDefault(declared.Type, text)
			later[name] = field
		}
	}

	if i := slices.IndexFunc(fields, func(f stableField) bool { return f.index == nil }); i >= 0 {
		panic(fmt.Sprintf("%s has lost the field %s, on which stored hashes depend", structType, original[i]))
	}

	for _, name := range slices.Sorted(maps.Keys(later)) {
		fields = append(fields, later[name])
	}
	return fields
}

func parseDefault(fieldType reflect.Type, text string) reflect.Value {
	value := reflect.New(fieldType)

	if fieldType.Kind() == reflect.String {
		value.Elem().SetString(text)
	} else if text != "" {
		if err := json.Unmarshal([]byte(text), value.Interface()); err != nil {
			panic(fmt.Sprintf("the default %q is not a %s: %v", text, fieldType, err))
		}
	}
	return value.Elem()
}
