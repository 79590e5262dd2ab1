package diff

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/topology"
)

// A fieldKey identifies a field by the type of its resource and its JSON name.
type fieldKey struct {
	resource reflect.Type
	name     string
}

// fieldIndexes caches the struct field index for each fieldKey. Without it, parsing struct tags took a third of a comparison's
// time.
var fieldIndexes sync.Map

// findField returns the index of the struct field that a path such as "max" or "tags[Name]" begins with, or -1.
func findField(r topology.Resource, path string) int {
	name, _, _ := strings.Cut(path, "[")
	key := fieldKey{resource: reflect.TypeOf(r), name: name}
	if index, found := fieldIndexes.Load(key); found {
		return index.(int)
	}

	for field := range key.resource.Fields() {
		if jsonNameOf(field) == name {
			fieldIndexes.Store(key, field.Index[0])
			return field.Index[0]
		}
	}
	return -1
}

// fieldValue returns the value of the field with the given JSON name. It panics if there is no such field.
func fieldValue(r topology.Resource, name string) any {
	index := findField(r, name)
	if index < 0 {
		panic(fmt.Sprintf("%T has no field %s", r, name))
	}
	return reflect.ValueOf(r).Field(index).Interface()
}

// rewriteFields copies a resource, calls edit with the JSON name and the settable value of each field, and returns the copy.
func rewriteFields(r topology.Resource, edit func(name string, field reflect.Value)) topology.Resource {
	copied := settableCopy(r)
	for field, value := range copied.Fields() {
		if name := jsonNameOf(field); name != "" && name != "-" {
			edit(name, value)
		}
	}
	return copied.Interface().(topology.Resource)
}

// settableCopy returns a shallow copy of a resource whose fields can be set.
func settableCopy(r topology.Resource) reflect.Value {
	copied := reflect.New(reflect.TypeOf(r)).Elem()
	copied.Set(reflect.ValueOf(r))
	return copied
}

func jsonNameOf(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return name
}
