package awssim

import (
	"reflect"
	"regexp"
	"slices"
)

// requestAttributes holds the parts of a call's input that authorization depends on, for any service.
type requestAttributes struct {
	values map[string][]string          // by input field name
	ids    []string                     // EC2 resource IDs
	tags   map[string]map[string]string // by resource type; the key is "" for calls that tag a single resource
}

// settingsTypes are the input types that hold settings or filters. IDs in them are not resources that the call acts on.
var settingsTypes = []reflect.Type{
	reflect.TypeFor[permission](), reflect.TypeFor[launchTemplateData](), reflect.TypeFor[action](), reflect.TypeFor[filter](),
}

func requestAttributesOf(input any) requestAttributes {
	r := requestAttributes{values: map[string][]string{}, tags: map[string]map[string]string{}}
	r.read("", reflect.ValueOf(input))
	return r
}

var ec2ID = regexp.MustCompile(`^[a-z-]+-[0-9a-f]{8,}$`)

func (r requestAttributes) tag(resourceType string, t reflect.Value) {
	if r.tags[resourceType] == nil {
		r.tags[resourceType] = map[string]string{}
	}
	value := ""
	if v := reflect.Indirect(t.FieldByName("Value")); v.IsValid() {
		value = v.String()
	}
	r.tags[resourceType][t.FieldByName("Key").String()] = value
}

func (r *requestAttributes) read(name string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			r.read(name, v.Elem())
		}
	case reflect.String:
		if text := v.String(); text != "" {
			r.values[name] = append(r.values[name], text)
			if ec2ID.MatchString(text) {
				r.ids = append(r.ids, text)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			if v.Type().Elem().Kind() == reflect.Uint8 {
				return
			}
			r.read(name, v.Index(i))
		}
	case reflect.Map:
		if name == "Tags" && v.Len() > 0 { // SQS sends tags as a map
			r.tags[""] = map[string]string{}
		}
	case reflect.Struct:
		r.readStruct(v)
	}
}

func (r *requestAttributes) readStruct(v reflect.Value) {
	if slices.Contains(settingsTypes, v.Type()) {
		return
	}
	switch v.Type() {
	case reflect.TypeFor[tagSpecification]():
		for i := range v.FieldByName("Tags").Len() {
			r.tag(v.FieldByName("ResourceType").String(), v.FieldByName("Tags").Index(i))
		}
		return
	case reflect.TypeFor[tag](), reflect.TypeFor[queryTag](), reflect.TypeFor[tagOrKey]():
		r.tag("", v)
		return
	case reflect.TypeFor[scalingTag]():
		r.tag("", v)
	}
	for i := range v.NumField() {
		r.read(v.Type().Field(i).Name, v.Field(i))
	}
}
