package diff

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/topology"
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
		for _, item := range slices.Concat(itemsOf(r), routeItemsOf(r)) {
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
	return slices.DeleteFunc(slices.Clone(inv), func(name string) bool { return !exists.contains(name) })
}

// WithoutHandedOver returns the inventory without the resources that a plan leaves to someone else. They are unmanaged from then
// on, so that no plan deletes them even while their new owner does not use them.
func (inv Inventory) WithoutHandedOver(plan Plan) Inventory {
	return slices.DeleteFunc(slices.Clone(inv), func(name string) bool {
		return slices.ContainsFunc(plan.Kept, func(kept Kept) bool { return kept.HandedOver && kept.Ref.String() == name })
	})
}

func (inv Inventory) contains(name string) bool {
	_, found := slices.BinarySearch(inv, name)
	return found
}
