package manifest

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/lists"
)

// An Edit is a value that differs between two versions. The plan, the risks, an approval and the audit log all show or filter edits,
// so they cannot disagree about what has changed. Its values are whole, and must pass package redact before they are shown.
type Edit struct {
	// Path has the keys that lead to the value.
	Path []string
	// Old is nil if the value is added, and New if it is removed. Both are for a key without a value, which kops still pastes.
	Old, New any
}

// Children returns the parts of a value by their keys, or false if the value is to be compared as a whole.
type Children func(value any) (map[string]any, bool)

// Fields splits only maps. A list is one value, because its order can matter.
func Fields(value any) (map[string]any, bool) {
	fields, isMap := value.(map[string]any)
	return fields, isMap
}

// Parts returns the edits one level below this one, in the order of their keys. It returns false if a value cannot be split, or if
// neither has a part.
func (e Edit) Parts(children Children) (parts []Edit, isSplit bool) {
	before, wasSplit := children(e.Old)
	after, isSplit := children(e.New)
	if !wasSplit || !isSplit || len(before)+len(after) == 0 {
		return nil, false
	}

	for _, key := range lists.UnionKeys(before, after) {
		_, wasSet := before[key]
		_, isSet := after[key]
		if wasSet != isSet || !reflect.DeepEqual(before[key], after[key]) {
			parts = append(parts, Edit{Path: append(slices.Clip(e.Path), key), Old: before[key], New: after[key]})
		}
	}
	return parts, true
}

// Leaves splits the edit as far as it can be split. It returns nil if the values are equal.
func (e Edit) Leaves(children Children) (leaves []Edit) {
	parts, isSplit := e.Parts(children)
	if !isSplit && !reflect.DeepEqual(e.Old, e.New) {
		return []Edit{e}
	}

	for _, part := range parts {
		if part.Old == nil && part.New == nil {
			leaves = append(leaves, part)
		}
		leaves = append(leaves, part.Leaves(children)...)
	}
	return leaves
}

// Apply returns a copy of value with the edit, which must be one by [Fields]. It returns value itself if that lacks the old value.
func (e Edit) Apply(value any) any {
	if len(e.Path) == 0 {
		if reflect.DeepEqual(value, e.Old) {
			return e.New
		}
		return value
	}

	fields, isMap := Fields(value)
	if !isMap && value != nil {
		return value
	}

	edited := map[string]any{}
	maps.Copy(edited, fields)
	edited[e.Path[0]] = Edit{Path: e.Path[1:], Old: e.Old, New: e.New}.Apply(fields[e.Path[0]])
	if edited[e.Path[0]] == nil {
		delete(edited, e.Path[0])
	}
	return edited
}

// Edits returns the fields that differ between two versions of a cluster's manifests. Each path begins with the document.
func Edits(before, after Set) []Edit {
	return Edit{Old: Parse(before).AsMap(), New: Parse(after).AsMap()}.Leaves(Fields)
}

// AsMap returns all documents under keys that do not collide.
func (m Parsed) AsMap() map[string]any {
	all := map[string]any{KindCluster: m.Cluster}
	for name, group := range m.Groups {
		all[KindGroup+" "+name] = group
	}
	for key, object := range m.Objects {
		all["object "+key] = object
	}
	return all
}

// Digest returns the hex SHA-256 of edits with their old and new values, or "" if there are none. It stays the same if another commit
// changes other fields of both versions. Digests are stored, so another format would void the approvals of all open pull requests.
func Digest(edits ...Edit) string {
	if len(edits) == 0 {
		return ""
	}

	sum := sha256.New()
	for _, edit := range edits {
		fmt.Fprintf(sum, "%q %#v %#v\n", edit.Path, edit.Old, edit.New) // fmt prints maps in key order
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
