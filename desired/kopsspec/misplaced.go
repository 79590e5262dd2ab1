package kopsspec

import (
	"maps"
	"slices"
	"strings"
)

// maxPlaceSearches is the number of unknown fields whose place is searched. It bounds the work on a hostile manifest.
const maxPlaceSearches = 20

// otherKinds has the kind of document with which each is confused.
var otherKinds = map[string]string{KindCluster: KindInstanceGroup, KindInstanceGroup: KindCluster}

// findMisplaced returns a phrase such as "under spec.rollingUpdate" for the value of each key that is known only in another place.
func (f Fields) findMisplaced(document Source) map[*value]string {
	places := map[*value]string{}
	for current := range f.walk([]Source{document}) {
		isUnknown := current.siblings != nil && !f.has(current.field)
		if isUnknown && len(places) < maxPlaceSearches {
			places[current.value] = describePlaces(document.kind, f.findPlaces(current))
		}
	}
	return places
}

// has reports whether kops has confirmed a field.
func (f Fields) has(field Field) bool {
	typ := f.typeOf(field)
	return typ != "" && typ != TypeNone && typ != TypeUnknown
}

// findPlaces returns the fields that an unknown one was probably meant to be.
func (f Fields) findPlaces(unknown fieldValue) []Field {
	kind := unknown.field[0]
	key := unknown.field.Key()
	if strings.HasPrefix(key, "quorate.dev/") {
		return []Field{{kind, "metadata", "annotations", key}}
	}

	nearby := slices.DeleteFunc(f.listNearbyPlaces(unknown), func(place Field) bool { return !f.has(place) })
	if len(nearby) > 0 {
		return nearby
	}

	// A single word, such as enabled, is a key of many sections. Far from its place, it is more likely to be obsolete or new.
	if key == strings.ToLower(key) {
		return nil
	}
	return kindSchemas()[kind].findKey(Field{kind}, key)
}

// listNearbyPlaces returns the fields that an unknown one would be after a usual mistake. It depends only on the document, and not
// on what other manifests have had probed.
func (f Fields) listNearbyPlaces(unknown fieldValue) []Field {
	kind := unknown.field[0]
	parent := unknown.field.parent()
	var sections []Field

	// The key is indented too little.
	for _, sibling := range unknown.siblings {
		if section := parent.Child(sibling.key); f.typeOf(section) == TypeObject {
			sections = append(sections, section)
		}
	}

	// It is indented too much.
	for length := len(parent) - 1; length > 0; length-- {
		sections = append(sections, parent[:length])
	}

	// It is in the wrong half of the document, or lacks the section that is most often left out.
	switch parent[1:].String() {
	case "metadata":
		sections = append(sections, Field{kind, "spec"})
	case "spec":
		sections = append(sections, Field{kind, "metadata"}, Field{kind, "spec", "kubelet"})
	}

	// It is in the wrong document.
	if other := otherKinds[kind]; other != "" {
		sections = append(sections, append(Field{other}, parent[1:]...))
	}

	var places []Field
	for _, section := range sections {
		places = append(places, section.Child(unknown.field.Key()))
	}
	return places
}

// listUnprobed returns those of the places and their parents that may exist and have no type yet, parents first.
func (f Fields) listUnprobed(places []Field) []Field {
	var unprobed []Field
	for _, place := range places {
		for length := 2; length <= len(place); length++ {
			field := place[:length]
			if typ := f.typeOf(field.parent()); typ != "" && typ != field.parentType() {
				break
			}
			if f.typeOf(field) == "" {
				unprobed = append(unprobed, field)
			}
		}
	}
	return unprobed
}

// findKey returns the fields with a key, at any depth of s. at is the field that s describes.
func (s *schema) findKey(at Field, key string) []Field {
	if s.listItem != nil {
		return s.listItem.findKey(at.withStep(EachItem), key)
	}

	var found []Field
	for _, name := range slices.Sorted(maps.Keys(s.fields)) {
		if name == key {
			found = append(found, at.Child(name))
		}
		found = append(found, s.fields[name].findKey(at.Child(name), key)...)
	}
	return found
}

// describePlaces names the sections that have the places, for the author of a document of this kind. It returns "" for none.
func describePlaces(kind string, places []Field) string {
	var phrases []string
	for _, place := range places {
		phrase := "at the top level"
		if path := strings.Join(place.parent()[1:], "."); path != "" {
			phrase = "under " + strings.ReplaceAll(path, "."+EachItem, EachItem)
		}
		if place[0] != kind {
			phrase += " of the " + place[0]
		}

		if !slices.Contains(phrases, phrase) {
			phrases = append(phrases, phrase)
		}
	}
	return strings.Join(phrases, " or ")
}
