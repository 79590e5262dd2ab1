package topology

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
)

// A Resource is one AWS resource as a plain value. Every implementation is a struct in this package with an Ownership field,
// and with a Tags field if the resource can be tagged.
type Resource interface {
	// Ref names the resource; no two resources of a topology share it.
	Ref() Ref
}

// OwnershipOf returns the Ownership field of a resource.
func OwnershipOf(r Resource) Ownership {
	return reflect.ValueOf(r).FieldByName("Ownership").Interface().(Ownership)
}

// TagsOf returns the Tags field of a resource, or nil if its kind has no tags.
func TagsOf(r Resource) Tags {
	if tags := reflect.ValueOf(r).FieldByName("Tags"); tags.IsValid() {
		return tags.Interface().(Tags)
	}
	return nil
}

// Dependencies returns all references in a resource, sorted. These must exist before the resource can be created. Each one names
// either another resource in the same topology, or a literal AWS ID ([KindGiven]).
func Dependencies(r Resource) []Ref { return SortRefs(collectRefs(reflect.ValueOf(r))) }

// collectRefs returns the non-zero references in v, searching slices and exported struct fields recursively.
func collectRefs(v reflect.Value) (refs []Ref) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			refs = append(refs, collectRefs(v.Index(i))...)
		}
	case reflect.Struct:
		if ref, ok := reflect.TypeAssert[Ref](v); ok && !ref.IsZero() {
			return []Ref{ref}
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				refs = append(refs, collectRefs(v.Field(i))...)
			}
		}
	}
	return refs
}

// Ownership says whether a resource belongs to the cluster.
type Ownership string

// A resource is owned if it has the tag kubernetes.io/cluster/NAME=owned, and shared if the manifest refers to it by ID. A
// shared resource is named by its AWS ID and accepted as it is. Quorate never creates, changes or deletes it. One that has
// the cluster's tags may have its observed name instead; see [Topology.ResolveIDs].
const (
	Owned  Ownership = "owned"
	Shared Ownership = "shared"
)

// A Topology is an immutable set of resources. Each reference in it points to another of its resources, or is a literal AWS ID
// ([Given]).
type Topology struct {
	byRef map[Ref]Resource
	refs  []Ref // sorted by CompareRefs
}

// New returns a topology of the resources. The error lists every duplicate name and every reference to a missing resource.
func New(resources ...Resource) (Topology, error) {
	t := Topology{byRef: make(map[Ref]Resource, len(resources)), refs: make([]Ref, 0, len(resources))}
	var problems []error
	for _, r := range resources {
		ref := r.Ref()
		if _, taken := t.byRef[ref]; taken {
			problems = append(problems, fmt.Errorf("two resources are named %s", ref))
			continue
		}
		t.byRef[ref] = r
		t.refs = append(t.refs, ref)
	}
	slices.SortFunc(t.refs, CompareRefs)

	for ref, r := range t.All() {
		for _, need := range Dependencies(r) {
			if _, ok := t.byRef[need]; !ok && need.Kind != KindGiven {
				problems = append(problems, fmt.Errorf("%s needs %s, which does not exist", ref, need))
			}
		}
	}

	if len(problems) > 0 {
		return Topology{}, errors.Join(problems...)
	}
	return t, nil
}

// All yields every resource, sorted by kind in dependency order, then by name.
func (t Topology) All() iter.Seq2[Ref, Resource] {
	return func(yield func(Ref, Resource) bool) {
		for _, ref := range t.refs {
			if !yield(ref, t.byRef[ref]) {
				return
			}
		}
	}
}

// Swap returns a copy in which r replaces the resource old. It does not validate references.
func (t Topology) Swap(old Ref, r Resource) Topology {
	byRef := maps.Clone(t.byRef)
	delete(byRef, old)
	byRef[r.Ref()] = r
	return Topology{byRef: byRef, refs: slices.SortedFunc(maps.Keys(byRef), CompareRefs)}
}

// Len returns the number of resources.
func (t Topology) Len() int { return len(t.refs) }

// Get finds a resource by its reference.
func (t Topology) Get(ref Ref) (Resource, bool) {
	r, ok := t.byRef[ref]
	return r, ok
}

// Of returns the resources of type T, sorted by name.
func Of[T Resource](t Topology) []T {
	var found []T
	for _, r := range t.All() {
		if typed, ok := r.(T); ok {
			found = append(found, typed)
		}
	}
	return found
}

// Find is like [Topology.Get], but returns false unless the resource has type T.
func Find[T Resource](t Topology, ref Ref) (T, bool) {
	typed, ok := t.byRef[ref].(T)
	return typed, ok
}

// jsonEntry is one element of a topology's JSON array.
type jsonEntry[R any] struct {
	Ref      Ref `json:"ref"`
	Resource R   `json:"resource"`
}

// MarshalJSON encodes the topology as an array of references and resources, in the order of [Topology.All].
func (t Topology) MarshalJSON() ([]byte, error) {
	entries := make([]jsonEntry[Resource], 0, t.Len())
	for ref, r := range t.All() {
		entries = append(entries, jsonEntry[Resource]{Ref: ref, Resource: r})
	}
	return json.Marshal(entries)
}

// UnmarshalJSON reads what [Topology.MarshalJSON] writes.
func (t *Topology) UnmarshalJSON(text []byte) error {
	var entries []jsonEntry[json.RawMessage]
	if err := json.Unmarshal(text, &entries); err != nil {
		return fmt.Errorf("read the list of resources: %w", err)
	}

	resources := make([]Resource, 0, len(entries))
	for _, entry := range entries {
		resource, err := decodeResource(entry.Ref.Kind, entry.Resource)
		if err != nil {
			return fmt.Errorf("read %s: %w", entry.Ref, err)
		}
		resources = append(resources, resource)
	}

	decoded, err := New(resources...)
	if err != nil {
		return err
	}
	*t = decoded
	return nil
}

// decodeResource unmarshals JSON into the resource struct of the given kind.
func decodeResource(kind Kind, text []byte) (Resource, error) {
	i := slices.Index(Kinds(), kind)
	if i < 0 {
		return nil, errors.New("there is no such kind")
	}

	resource := reflect.New(reflect.TypeOf(allKinds[i]))
	if err := json.Unmarshal(text, resource.Interface()); err != nil {
		return nil, err
	}

	// Only the untyped form shows which fields an earlier release did not store.
	var stored any
	if err := json.Unmarshal(text, &stored); err != nil {
		return nil, err
	}
	setDefaults(resource.Elem(), stored)

	return resource.Elem().Interface().(Resource), nil
}
