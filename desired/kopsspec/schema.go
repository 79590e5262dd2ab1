package kopsspec

import (
	"reflect"
	"sync"
)

// schema is what is known of one value: exactly one of scalar, list, each and fields is set.
type schema struct {
	scalar string             // a type of [Fields]: string, bool, int32, quantity, duration, …
	list   *schema            // the items of a list
	each   *schema            // the values of a map with free keys
	fields map[string]*schema // the fields of an object
	// open says that the object may have more fields, which only kops knows.
	open bool
}

// kinds are the schemas of the fields that Quorate reads itself, by the kind of document.
var kinds = sync.OnceValue(func() map[string]*schema {
	return map[string]*schema{
		KindCluster:       openSchemaOf(reflect.TypeFor[Cluster]()),
		KindInstanceGroup: openSchemaOf(reflect.TypeFor[InstanceGroup]()),
		KindSSHCredential: openSchemaOf(reflect.TypeFor[SSHCredential]()),
	}
})

// openSchemaOf describes a type with json tags that is a part of one of kops's.
func openSchemaOf(t reflect.Type) *schema {
	switch t.Kind() {
	case reflect.Slice:
		return &schema{list: openSchemaOf(t.Elem())}
	case reflect.Map:
		return &schema{each: openSchemaOf(t.Elem())}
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
