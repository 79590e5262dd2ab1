package diff

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// A part is the smallest piece of a resource that a commit can decide about. Most fields are a part of their own, and it has their path.
const (
	// TemplatePart is what a group's instances are made from: its template version and its boot files.
	TemplatePart = "template"
	// contentPart is all of a file in the state store.
	contentPart = "content"
)

// PartOf returns the part that a field of the change belongs to.
func (c Change) PartOf(f FieldChange) string {
	isGroup := c.Ref.Kind == topology.KindAutoScalingGroup
	switch {
	case c.Ref.Kind == topology.KindStoreFile:
		return contentPart
	case !isGroup:
		return f.Path
	case f.Path == SurplusField, f.Path == stopField, f.Path == "suspendedProcesses" && c.Has(SurplusField):
		return "max" // these follow from the lower maximum
	case f.Path == "launchTemplate", f.Path == "follows", f.Path == "bootFiles":
		return TemplatePart
	case f.Setting != "", findField(topology.AutoScalingGroup{}, f.Path) < 0:
		return TemplatePart // the instances, or a setting in a boot file
	}
	return f.Path
}

// DifferingParts lists the parts in which have is not as want, sorted. Both must be states of one resource.
func DifferingParts(want, have topology.Resource) []string {
	if reflect.DeepEqual(want, have) {
		return nil
	}
	c := Change{Ref: want.Ref()}
	parts := map[string]bool{}
	for _, f := range rows[c.Ref.Kind].compare(want, have) {
		parts[c.PartOf(f)] = true
	}
	return slices.Sorted(maps.Keys(parts))
}

// IsDocument reports whether a part is written whole, so that a change of one setting in it overwrites all others.
func IsDocument(ref topology.Ref, part string) bool {
	documents := []string{contentPart, "userData", "trustPolicy", "policy", "pattern"}
	isTemplate := ref.Kind == topology.KindAutoScalingGroup && part == TemplatePart
	return isTemplate || slices.Contains(documents, part) || strings.HasPrefix(part, "inlinePolicies[")
}

// Only returns the change with only these parts, and with their effect.
func (c Change) Only(parts []string) Change {
	only := Change{Ref: c.Ref, Want: c.Want, Have: c.Have}
	for _, f := range c.Fields {
		if slices.Contains(parts, c.PartOf(f)) {
			only.Fields = append(only.Fields, f)
		}
	}
	if len(only.Fields) == len(c.Fields) {
		return c
	}
	only.Old = slices.DeleteFunc(slices.Clone(c.Old), func(m OldInstance) bool {
		if m.Surplus {
			return !only.Has(SurplusField)
		}
		return !only.Has(InstancesField)
	})
	only.settle()
	return only
}

// keepAsFound gives want the values that have has in the parts of [Policy.AsFound]. Of a list it keeps all entries, not only one.
func (p Policy) keepAsFound(want, have topology.Resource) topology.Resource {
	parts := p.AsFound[want.Ref()]
	if have == nil || len(parts) == 0 {
		return want
	}
	merged := reflect.New(reflect.TypeOf(want)).Elem()
	merged.Set(reflect.ValueOf(want))
	if slices.Contains(parts, "subnets") {
		parts = append(slices.Clone(parts), "zones") // or the instances in a subnet that was added by hand would be replaced
	}
	for _, part := range parts {
		index := findField(want, part)
		if index < 0 || part == TemplatePart { // see isFrozen
			continue
		}
		value := reflect.ValueOf(have).Field(index)
		if key, isTag := strings.CutPrefix(part, "tags["); isTag {
			tags, _ := merged.Field(index).Interface().(topology.Tags)
			value = reflect.ValueOf(copyTag(tags, topology.Labels(have), strings.TrimSuffix(key, "]")))
		}
		merged.Field(index).Set(value)
	}
	return merged.Interface().(topology.Resource)
}

// copyTag returns a copy of to in which the key is as in from.
func copyTag(to, from topology.Tags, key string) topology.Tags {
	tags := topology.Tags{}
	maps.Copy(tags, to)
	delete(tags, key)
	if value, found := from[key]; found {
		tags[key] = value
	}
	return tags
}

// findField returns the index of the struct field that a path such as "max" or "tags[Name]" begins with, or -1.
func findField(r topology.Resource, path string) int {
	name, _, _ := strings.Cut(path, "[")
	key := fieldKey{reflect.TypeOf(r), name}
	if index, found := fieldIndexes.Load(key); found {
		return index.(int)
	}
	for field := range key.resource.Fields() {
		if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); tag == name {
			fieldIndexes.Store(key, field.Index[0])
			return field.Index[0]
		}
	}
	return -1
}
