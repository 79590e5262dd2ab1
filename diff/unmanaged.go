package diff

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// An Item is a resource, or one entry in a field of a resource to which others may add: see [additive].
type Item struct {
	Ref topology.Ref `json:"ref"`
	// Field is a JSON name, and Key the entry's name in it. Both are empty for a whole resource.
	Field string `json:"field,omitempty"`
	Key   string `json:"key,omitempty"`
}

// String is the name by which plans list the item, such as "iam-role/nodes.example.com inlinePolicies[uploads]".
func (i Item) String() string {
	switch {
	case i.Field == "":
		return i.Ref.String()
	case i.Key == "":
		return i.Ref.String() + " " + i.Field
	}
	return fmt.Sprintf("%s %s[%s]", i.Ref, i.Field, i.Key)
}

// additive lists the fields in which kops update cluster --yes leaves what others have added. In all other fields it
// either removes that, or this package does not compare it. TestKopsKeepsNothingThatQuorateRemoves checks both against
// the real kops.
var additive = map[topology.Kind][]string{
	topology.KindSubnet:           {"ipv6CIDR"},
	topology.KindIAMRole:          {"inlinePolicies", "managedPolicies", "permissionsBoundary"},
	topology.KindQueue:            {"policy"},
	topology.KindTargetGroup:      {"tags"},
	topology.KindClassicELB:       {"listeners"},
	topology.KindAutoScalingGroup: {"targetGroups", "metrics", "capacityRebalance"},
}

// isExclusive lists the exceptions to [additive]. kops owns two inline policies of a role by name. It also owns the list of
// attached policies, except in a service account's role that asks for none.
func isExclusive(want topology.Resource, i Item) bool {
	role, _ := want.(topology.IAMRole)
	switch i.Field {
	case "capacityRebalance":
		return controlPlane(want) // AWS would replace etcd members without the quorum gate
	case "inlinePolicies":
		return i.Key == role.Name || i.Key == "additional."+role.Name
	case "managedPolicies":
		return len(role.ManagedPolicies) > 0 || slices.Contains(instanceRoles(role.Tags[topology.TagCluster]), role.Name)
	}
	return false
}

func instanceRoles(cluster string) (names []string) {
	for _, prefix := range []string{"masters", "nodes", "bastions", "apiservers"} {
		names = append(names, topology.IAMName(prefix+"."+cluster))
	}
	return names
}

// keysOf names the entries of a list, of tags, or of a policy document. Any other value is one entry without a name, unless it is zero.
func keysOf(field reflect.Value) (keys []string) {
	if _, statements := parsePolicy(field); statements != nil {
		field = reflect.ValueOf(statements)
	}
	switch tags, isTags := reflect.TypeAssert[topology.Tags](field); {
	case isTags:
		return slices.Sorted(maps.Keys(tags))
	case field.Kind() == reflect.Slice:
		for _, entry := range field.Seq2() {
			keys = append(keys, keyOf(entry))
		}
	case !field.IsZero():
		keys = []string{""}
	}
	return keys
}

func keyOf(entry reflect.Value) string {
	switch entry := entry.Interface().(type) {
	case topology.Ref:
		return entry.Name // the ARN of a target group, whether or not the manifests still name it
	case topology.InlinePolicy:
		return entry.Name
	case topology.ClassicListener:
		return strconv.Itoa(entry.Port)
	case map[string]any: // a statement
		return fmt.Sprintf("%.4x", sha256.Sum256([]byte(text(entry))))
	}
	return entry.String()
}

// parsePolicy returns nil for a field that is no policy document.
func parsePolicy(field reflect.Value) (document map[string]any, statements []any) {
	if field.Kind() != reflect.String || json.Unmarshal([]byte(field.String()), &document) != nil || document == nil {
		return nil, nil
	}
	return document, asList(document["Statement"])
}

// itemsOf lists a resource and its entries.
func itemsOf(r topology.Resource) []Item {
	items := []Item{{Ref: r.Ref()}}
	for _, field := range additive[r.Ref().Kind] {
		for _, key := range keysOf(reflect.ValueOf(valueOf(r, field))) {
			items = append(items, Item{r.Ref(), field, key})
		}
	}
	return items
}

// An Inventory proves ownership: it has the sorted names of the items that the cluster's manifests have asked for, now or
// earlier. It is stored as JSON.
type Inventory []string

// With adds what a topology wants and Quorate manages.
func (inv Inventory) With(want topology.Topology, overrides topology.LifecycleOverrides) Inventory {
	next := slices.Clone(inv)
	for _, r := range want.All() {
		for _, i := range itemsOf(r) {
			if topology.Owner(r) == topology.Owned && overrides.Of(i.Ref, i.Field).Lifecycle.Manages() {
				next = append(next, i.String())
			}
		}
	}
	slices.Sort(next)
	return slices.Compact(next)
}

// Existing drops the items that AWS does not have. If one of them appears again, someone else has created it.
func (inv Inventory) Existing(have topology.Topology) Inventory {
	exists := Inventory{}.With(have, nil)
	return slices.DeleteFunc(slices.Clone(inv), func(name string) bool { return !exists.has(name) })
}

func (inv Inventory) has(name string) bool {
	_, found := slices.BinarySearch(inv, name)
	return found
}

// Unmanaged is an item that someone else has added to the cluster.
type Unmanaged struct {
	Item
	// Exposes is what a security group rule opens beyond the manifests, such as "SSH"; empty for all other items.
	Exposes string `json:"exposes,omitempty"`
	// Remove is set if quorate.dev/remove-unmanaged lists the item.
	Remove bool `json:"-"`
}

// IsDrift reports whether the item needs attention: a rule that exposes something, or a group whose nodes Quorate
// will neither upgrade nor repair.
func (u Unmanaged) IsDrift() bool {
	return u.Exposes != "" || u.Field == "" && u.Ref.Kind == topology.KindAutoScalingGroup
}

// FindUnmanaged lists what AWS has, the manifests do not want, the inventory does not know, and kops would not remove.
// remove are the entries of quorate.dev/remove-unmanaged: "exposed", or patterns of [topology.MatchName].
func FindUnmanaged(want, have topology.Topology, inventory Inventory, remove []string) []Unmanaged {
	var found []Unmanaged
	for ref, h := range have.All() {
		w, wanted := want.Get(ref)
		var foreign []Item
		if wanted && topology.Owner(w) == topology.Owned {
			ours := itemsOf(w)
			foreign = slices.DeleteFunc(itemsOf(h), func(i Item) bool { return slices.Contains(ours, i) || isExclusive(w, i) })
		} else if !wanted && topology.Owner(h) == topology.Owned && cmp.Or(rows[ref.Kind].keep, recordKept(h)) == "" {
			foreign = []Item{{Ref: ref}}
		}
		for _, i := range foreign {
			if inventory.has(i.String()) {
				continue
			}
			u := Unmanaged{Item: i, Exposes: describeExposure(h, want)}
			u.Remove = slices.ContainsFunc(remove, func(pattern string) bool {
				return pattern == "exposed" && u.Exposes != "" || topology.MatchName(pattern, i.String())
			})
			found = append(found, u)
		}
	}
	removeWithGroups(found, have)
	return found
}

// removeWithGroups extends the removal of a group to its launch template and its manifest in the state store, from which
// kops would create it again.
func removeWithGroups(found []Unmanaged, have topology.Topology) {
	var parts []Item
	for _, u := range found {
		if group, is := topology.Find[topology.AutoScalingGroup](have, u.Ref); is && u.Remove && u.Field == "" {
			parts = append(parts, Item{Ref: group.LaunchTemplate}, Item{Ref: topology.StoreFile{Path: "instancegroup/" + group.Tags[topology.TagGroup]}.Ref()})
		}
	}
	for i, u := range found {
		found[i].Remove = u.Remove || slices.Contains(parts, u.Item)
	}
}

// classifyItem reports whether an item is someone else's, and whether it is to be kept.
func (p Policy) classifyItem(i Item) (foreign, keep bool) {
	at := slices.IndexFunc(p.Unmanaged, func(u Unmanaged) bool { return u.Item == i })
	return at >= 0, at >= 0 && !p.Unmanaged[at].Remove
}

// keepUnmanagedEntries adds the entries of others to what is wanted of a resource, so that no update removes them.
func (p Policy) keepUnmanagedEntries(want, have topology.Resource) topology.Resource {
	ref := want.Ref()
	if !slices.ContainsFunc(p.Unmanaged, func(u Unmanaged) bool { return u.Ref == ref }) {
		return want
	}
	return rewriteFields(want, func(name string, field reflect.Value) {
		if slices.Contains(additive[ref.Kind], name) {
			field.Set(mergeEntries(field, reflect.ValueOf(valueOf(have, name)), func(key string) bool {
				_, keep := p.classifyItem(Item{ref, name, key})
				return keep
			}))
		}
	})
}

// mergeEntries returns want with those entries of have that are to be kept. A list gets the order of have, to compare equal.
func mergeEntries(want, have reflect.Value, keep func(key string) bool) reflect.Value {
	haveKeys := keysOf(have)
	document, statements := parsePolicy(have)
	switch tags, isTags := reflect.TypeAssert[topology.Tags](have); {
	case !slices.ContainsFunc(haveKeys, keep):
		return want
	case isTags:
		tags = maps.Clone(tags)
		maps.DeleteFunc(tags, func(key, _ string) bool { return !keep(key) })
		return reflect.ValueOf(tags.With(want.Interface().(topology.Tags)))
	case document != nil:
		_, wanted := parsePolicy(want)
		document["Statement"] = mergeEntries(reflect.ValueOf(wanted), reflect.ValueOf(statements), keep).Interface()
		return reflect.ValueOf(text(document))
	case have.Kind() != reflect.Slice:
		return have
	}
	merged := reflect.Zero(want.Type())
	wantKeys := keysOf(want)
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

// unmanagedResources are the whole resources that are kept.
func (p Policy) unmanagedResources(have topology.Topology) (resources []topology.Resource) {
	for _, u := range p.Unmanaged {
		if r, _ := have.Get(u.Ref); u.Field == "" && !u.Remove {
			resources = append(resources, r)
		}
	}
	return resources
}

// isChild reports whether AWS keeps a resource only as a part of those that it refers to.
func isChild(r topology.Resource) bool {
	return r.Ref().Kind == topology.KindListener || settings[r.Ref().Kind]
}

// deleteWithParents plans the deletion of the unmanaged rules and listeners that cannot outlive what the plan deletes.
func (p Policy) deleteWithParents(plan *Plan, have topology.Topology) {
	for _, r := range p.unmanagedResources(have) {
		needs := topology.Needs(r)
		if i := slices.IndexFunc(needs, func(need topology.Ref) bool { return plan.Change(need).Effect == Delete }); i >= 0 && isChild(r) {
			plan.Changes = append(plan.Changes, Change{Ref: r.Ref(), Effect: Delete, Have: r, Reason: condition.Of(condition.UnmanagedDeletedWithParent, "resource", needs[i])})
		}
	}
}

// listUnmanaged lists the items that the plan keeps, except those that a lifecycle override ignores.
func (p Policy) listUnmanaged(plan *Plan) {
	for _, u := range p.Unmanaged {
		lifecycle := p.Lifecycles.Of(u.Ref, u.Field).Lifecycle
		removed := u.Field != "" && u.Remove && lifecycle.Manages() || plan.Change(u.Ref).Effect == Delete
		if !removed && lifecycle != topology.Ignore {
			plan.Unmanaged = append(plan.Unmanaged, u)
		}
	}
}
