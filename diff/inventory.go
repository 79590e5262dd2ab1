package diff

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// An Item is a whole resource, or one entry in a field that users may add to outside Quorate, such as an inline policy of an IAM
// role.
type Item struct {
	Ref topology.Ref `json:"ref"`
	// Field is the JSON name of the field, and Key is the name of the entry in it. Both are empty for a whole resource.
	Field string `json:"field,omitempty"`
	Key   string `json:"key,omitempty"`
}

// String returns the name under which plans list the item, such as "iam-role/nodes.example.com inlinePolicies[uploads]".
func (i Item) String() string {
	switch {
	case i.Field == "":
		return i.Ref.String()
	case i.Key == "":
		return i.Ref.String() + " " + i.Field
	}
	return fmt.Sprintf("%s %s[%s]", i.Ref, i.Field, i.Key)
}

// itemsOf returns an item for the resource itself, and one for each entry in its additive fields.
func itemsOf(r topology.Resource) []Item {
	items := []Item{{Ref: r.Ref()}}
	for _, field := range additiveFields[r.Ref().Kind] {
		entries := reflect.ValueOf(fieldValue(r, field))
		for _, key := range entryKeys(entries) {
			items = append(items, Item{Ref: r.Ref(), Field: field, Key: key})
		}
	}
	return items
}

// An Inventory records what Quorate owns: the sorted names of all items that the cluster's manifests have asked for, now or
// earlier. It is stored as JSON.
type Inventory []string

// With returns the inventory plus the items in want that Quorate owns and manages.
func (inv Inventory) With(want topology.Topology, overrides topology.LifecycleOverrides) Inventory {
	next := slices.Clone(inv)
	for _, r := range want.All() {
		if topology.OwnershipOf(r) != topology.Owned {
			continue
		}

		items := itemsOf(r)
		table, _ := r.(topology.RouteTable)
		for _, route := range table.Routes {
			items = append(items, RouteItem(table, route))
		}
		for _, item := range items {
			if overrides.Of(item.Ref, item.Field).Lifecycle.Manages() {
				next = append(next, item.String())
			}
		}
	}

	slices.Sort(next)
	return slices.Compact(next)
}

// Existing returns the inventory without the items that no longer exist in AWS. If such an item reappears, it was created
// outside Quorate.
func (inv Inventory) Existing(have topology.Topology) Inventory {
	exists := Inventory{}.With(have, nil)
	return slices.DeleteFunc(slices.Clone(inv), func(name string) bool { return !exists.Contains(name) })
}

// WithoutHandedOver returns the inventory without the resources that a plan leaves to someone else. They are unmanaged from then
// on, so that no plan deletes them even while their new owner does not use them.
func (inv Inventory) WithoutHandedOver(plan Plan) Inventory {
	return slices.DeleteFunc(slices.Clone(inv), func(name string) bool {
		return slices.ContainsFunc(plan.Kept, func(kept Kept) bool { return kept.HandedOver && kept.Ref.String() == name })
	})
}

// Contains reports whether the inventory has the item with this name.
func (inv Inventory) Contains(name string) bool {
	_, found := slices.BinarySearch(inv, name)
	return found
}

// RouteItem returns the item for one route of a table.
func RouteItem(table topology.RouteTable, route topology.Route) Item {
	return Item{Ref: table.Ref(), Field: "routes", Key: route.Destination.String()}
}

// entryKeys returns the key of each entry in a list, a tag set or a policy document. Any other value counts as one entry with
// an empty key, unless it is zero.
func entryKeys(field reflect.Value) []string {
	if _, statements := parsePolicy(field); statements != nil {
		field = reflect.ValueOf(statements)
	}
	if tags, isTags := reflect.TypeAssert[topology.Tags](field); isTags {
		return slices.Sorted(maps.Keys(tags))
	}

	var keys []string
	if field.Kind() == reflect.Slice {
		for _, entry := range field.Seq2() {
			keys = append(keys, entryKey(entry))
		}
	} else if !field.IsZero() {
		keys = []string{""}
	}
	return keys
}

func entryKey(entry reflect.Value) string {
	switch entry := entry.Interface().(type) {
	case topology.Ref:
		return entry.Name // the ARN of a target group, whether or not the manifests still name it
	case topology.InlinePolicy:
		return entry.Name
	case topology.ClassicListener:
		return strconv.Itoa(entry.Port)
	case map[string]any: // a policy statement, identified by its hash
		sum := sha256.Sum256([]byte(formatValue(entry)))
		return fmt.Sprintf("%x", sum[:4])
	}
	return entry.String()
}

// parsePolicy decodes a field that holds a JSON policy document. It returns nil for any other field.
func parsePolicy(field reflect.Value) (document map[string]any, statements []any) {
	if field.Kind() != reflect.String {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(field.String()), &document); err != nil {
		return nil, nil
	}
	if document == nil {
		return nil, nil
	}
	return document, yamldoc.AsList(document["Statement"])
}

// mergeEntries returns want plus the entries of have for which keep returns true. Both are a tag set, a policy document, a list
// or a single value.
func mergeEntries(want, have reflect.Value, keep func(key string) bool) reflect.Value {
	if !slices.ContainsFunc(entryKeys(have), keep) {
		return want
	}

	if tags, isTags := reflect.TypeAssert[topology.Tags](have); isTags {
		kept := maps.Clone(tags)
		maps.DeleteFunc(kept, func(key, _ string) bool { return !keep(key) })
		return reflect.ValueOf(kept.With(want.Interface().(topology.Tags)))
	}

	if document, haveStatements := parsePolicy(have); document != nil {
		_, wantStatements := parsePolicy(want)
		merged := mergeLists(reflect.ValueOf(wantStatements), reflect.ValueOf(haveStatements), keep)
		document["Statement"] = merged.Interface()
		return reflect.ValueOf(formatValue(document))
	}

	if have.Kind() == reflect.Slice {
		return mergeLists(want, have, keep)
	}
	return have
}

// mergeLists is [mergeEntries] for lists. The result follows the order of have, so that the two compare equal if nothing else
// differs.
func mergeLists(want, have reflect.Value, keep func(key string) bool) reflect.Value {
	wantKeys := entryKeys(want)
	haveKeys := entryKeys(have)

	merged := reflect.Zero(want.Type())
	for i, key := range haveKeys {
		if at := slices.Index(wantKeys, key); at >= 0 {
			merged = reflect.Append(merged, want.Index(at))
		} else if keep(key) {
			merged = reflect.Append(merged, have.Index(i))
		}
	}
	for i, key := range wantKeys {
		if !slices.Contains(haveKeys, key) {
			merged = reflect.Append(merged, want.Index(i))
		}
	}
	return merged
}
