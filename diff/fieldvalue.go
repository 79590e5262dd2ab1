package diff

import (
	"reflect"
	"strings"

	"github.com/quorate/quorate/topology"
)

// rewriteFields returns a copy of a resource after edit has seen each of its fields, with its JSON name.
func rewriteFields(r topology.Resource, edit func(name string, field reflect.Value)) topology.Resource {
	copied := reflect.New(reflect.TypeOf(r)).Elem()
	copied.Set(reflect.ValueOf(r))
	for field, value := range copied.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			edit(name, value)
		}
	}
	return copied.Interface().(topology.Resource)
}
