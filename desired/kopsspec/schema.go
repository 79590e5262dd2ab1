package kopsspec

import (
	"reflect"
	"sync"
)

// A schema describes the type of one value. Exactly one of scalar, listItem, mapValue and fields is set.
type schema struct {
	scalar   string             // a type of [Fields]: string, bool, int32, quantity, duration, …
	listItem *schema            // the items of a list
	mapValue *schema            // the values of a map with free keys
	fields   map[string]*schema // the fields of an object
	// open allows the object to have additional fields, which only kops knows.
	open bool
}

// kindSchemas returns, for each kind of document, the schema of the fields that Quorate reads.
var kindSchemas = sync.OnceValue(func() map[string]*schema {
	return map[string]*schema{
		KindCluster:       openSchemaOf(reflect.TypeFor[Cluster]()),
		KindInstanceGroup: openSchemaOf(reflect.TypeFor[InstanceGroup]()),
		KindSSHCredential: openSchemaOf(reflect.TypeFor[SSHCredential]()),
	}
})

// openSchemaOf derives a schema from a Go type with json tags. Its objects are open, because Quorate's structs have only some
// of kops's fields.
func openSchemaOf(t reflect.Type) *schema {
	switch t.Kind() {
	case reflect.Slice:
		return &schema{listItem: openSchemaOf(t.Elem())}
	case reflect.Map:
		return &schema{mapValue: openSchemaOf(t.Elem())}
	case reflect.Pointer:
		return openSchemaOf(t.Elem())
	case reflect.Interface:
		return &schema{scalar: "intOrString"}
	case reflect.Int:
		return &schema{scalar: "int32"} // kops has a few larger ones, but no value of these fields needs that
	case reflect.Struct:
		s := &schema{fields: map[string]*schema{}, open: true}
		for f := range t.Fields() {
			if name := f.Tag.Get("json"); name != "-" {
				s.fields[name] = openSchemaOf(f.Type)
			}
		}
		return s
	}
	return &schema{scalar: t.Kind().String()}
}

// newSchemaOfType returns the schema of a type in [Fields], without any children.
func newSchemaOfType(typ string) *schema {
	switch typ {
	case TypeObject:
		return &schema{fields: map[string]*schema{}}
	case TypeList:
		return &schema{listItem: &schema{scalar: TypeAny}}
	case TypeMap:
		return &schema{mapValue: &schema{scalar: TypeAny}}
	}
	return &schema{scalar: typ}
}

// setChild sets the schema of a list's items, of a map's values, or of the named field of an object.
func (s *schema) setChild(name string, child *schema) {
	switch {
	case s.listItem != nil:
		s.listItem = child
	case s.mapValue != nil:
		s.mapValue = child
	case s.fields != nil:
		s.fields[name] = child
	}
}
