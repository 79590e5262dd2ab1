package diff

import (
	"reflect"
	"strings"

	"github.com/quorate/quorate/topology"
)

// rewriteFields copies a resource, calls edit with the JSON name and the settable value of each field, and returns the copy.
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
