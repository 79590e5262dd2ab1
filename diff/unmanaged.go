package diff

import (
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

// additiveFields lists the fields in which kops update cluster --yes keeps entries that were added outside kops. In any other
// field, either kops removes such entries or this package does not compare them. TestKopsKeepsNothingThatQuorateRemoves checks
// both against the real kops.
var additiveFields = map[topology.Kind][]string{
	topology.KindSubnet:           {"ipv6CIDR"},
	topology.KindIAMRole:          {"inlinePolicies", "managedPolicies", "permissionsBoundary"},
	topology.KindQueue:            {"policy"},
	topology.KindTargetGroup:      {"tags"},
	topology.KindClassicELB:       {"listeners"},
	topology.KindAutoScalingGroup: {"targetGroups", "metrics", "capacityRebalance"},
}

// isExclusive reports whether an item is an exception to [additiveFields], so that it is removed if the manifests do not have
// it. kops owns two inline policies of a role by name. It also owns the list of attached policies, except in a service
// account's role that asks for none.
func isExclusive(want topology.Resource, i Item) bool {
	role, _ := want.(topology.IAMRole)
	switch i.Field {
	case "capacityRebalance":
		return isControlPlaneGroup(want) // AWS would replace etcd members without the quorum gate
	case "inlinePolicies":
		return i.Key == role.Name || i.Key == "additional."+role.Name || i.Key == topology.RetainedPolicy
	case "managedPolicies":
		return len(role.ManagedPolicies) > 0 || isInstanceRole(role)
	}
	return false
}

// instanceRoles returns the names of the IAM roles that kops creates for the cluster's instances.
func instanceRoles(cluster string) []string {
	var names []string
	for _, prefix := range []string{"masters", "nodes", "bastions", "apiservers"} {
		names = append(names, topology.IAMName(prefix+"."+cluster))
	}
	return names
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
		return fmt.Sprintf("%.4x", sha256.Sum256([]byte(formatValue(entry))))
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
	return document, asList(document["Statement"])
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
		for _, item := range itemsOf(r) {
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

func (inv Inventory) contains(name string) bool {
	_, found := slices.BinarySearch(inv, name)
	return found
}

// Unmanaged is an item that was added to the cluster outside Quorate.
type Unmanaged struct {
	Item
	// Exposes names the services that a security group rule opens beyond what the manifests allow, such as "SSH". It is empty
	// for all other items.
	Exposes string `json:"exposes,omitempty"`
	// Remove is set if quorate.dev/remove-unmanaged lists the item.
	Remove bool `json:"-"`
}

// IsDrift reports whether the item needs attention: a rule that exposes something, or a group whose nodes Quorate
// will neither upgrade nor repair.
func (u Unmanaged) IsDrift() bool {
	return u.Exposes != "" || (u.Field == "" && u.Ref.Kind == topology.KindAutoScalingGroup)
}

// FindUnmanaged returns the items that exist in AWS, are in neither the manifests nor the inventory, and that kops would not
// remove. remove holds the entries of quorate.dev/remove-unmanaged: "exposed", or patterns for [topology.MatchName].
func FindUnmanaged(want, have topology.Topology, inventory Inventory, remove []string) []Unmanaged {
	var found []Unmanaged
	for ref, actual := range have.All() {
		for _, item := range listUndesiredItems(want, actual) {
			if inventory.contains(item.String()) || IsSSHKeyFile(ref) {
				continue
			}

			unmanaged := Unmanaged{Item: item, Exposes: describeExposure(actual, want)}
			unmanaged.Remove = slices.ContainsFunc(remove, unmanaged.matches)
			found = append(found, unmanaged)
		}
	}

	removeWithGroups(found, have)
	return found
}

// listUndesiredItems returns the items of an owned resource that the manifests do not have, and that kops would not remove.
func listUndesiredItems(want topology.Topology, actual topology.Resource) []Item {
	desired, wanted := want.Get(actual.Ref())
	if !wanted {
		if topology.OwnershipOf(actual) != topology.Owned || alwaysKeptReason(actual) != "" {
			return nil
		}
		return []Item{{Ref: actual.Ref()}}
	}

	if topology.OwnershipOf(desired) != topology.Owned {
		return nil
	}
	extra := subtract(itemsOf(actual), itemsOf(desired))
	return slices.DeleteFunc(extra, func(item Item) bool { return isExclusive(desired, item) })
}

// matches reports whether an entry of quorate.dev/remove-unmanaged selects the item.
func (u Unmanaged) matches(entry string) bool {
	if entry == "exposed" && u.Exposes != "" {
		return true
	}
	return topology.MatchName(entry, u.String())
}

// removeWithGroups sets Remove on the launch template and the stored InstanceGroup manifest of each unmanaged group that is
// being removed. kops would recreate the group from that manifest.
func removeWithGroups(found []Unmanaged, have topology.Topology) {
	var parts []Item
	for _, u := range found {
		group, isGroup := topology.Find[topology.AutoScalingGroup](have, u.Ref)
		if isGroup && u.Remove && u.Field == "" {
			parts = append(parts,
				Item{Ref: group.LaunchTemplate},
				Item{Ref: topology.StoreFile{Path: "instancegroup/" + group.Tags[topology.TagGroup]}.Ref()},
			)
		}
	}

	for i, u := range found {
		found[i].Remove = u.Remove || slices.Contains(parts, u.Item)
	}
}

// classifyItem reports whether an item is unmanaged, and whether it is an unmanaged item that must be kept.
func (p Policy) classifyItem(i Item) (unmanaged, keep bool) {
	at := slices.IndexFunc(p.Unmanaged, func(u Unmanaged) bool { return u.Item == i })
	if at < 0 {
		return false, false
	}
	return true, !p.Unmanaged[at].Remove
}

// keepUnmanagedEntries returns want plus the unmanaged entries of have that must be kept, so that an update does not remove
// them.
func (p Policy) keepUnmanagedEntries(want, have topology.Resource) topology.Resource {
	ref := want.Ref()
	if !slices.ContainsFunc(p.Unmanaged, func(u Unmanaged) bool { return u.Ref == ref }) {
		return want
	}

	return rewriteFields(want, func(name string, field reflect.Value) {
		if !slices.Contains(additiveFields[ref.Kind], name) {
			return
		}

		mustKeep := func(key string) bool {
			_, keep := p.classifyItem(Item{Ref: ref, Field: name, Key: key})
			return keep
		}
		actual := reflect.ValueOf(fieldValue(have, name))
		field.Set(mergeEntries(field, actual, mustKeep))
	})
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

// unmanagedResources returns the unmanaged items that are whole resources and must be kept.
func (p Policy) unmanagedResources(have topology.Topology) []topology.Resource {
	var resources []topology.Resource
	for _, unmanaged := range p.Unmanaged {
		if unmanaged.Field == "" && !unmanaged.Remove {
			resource, _ := have.Get(unmanaged.Ref)
			resources = append(resources, resource)
		}
	}
	return resources
}

// isChild reports whether a resource can only exist as part of the resources that it refers to, as a listener or a rule does.
func isChild(r topology.Resource) bool {
	return r.Ref().Kind == topology.KindListener || settingKinds[r.Ref().Kind]
}

// deleteWithParents plans the deletion of each unmanaged child resource, such as a rule or listener, whose parent the plan
// deletes.
func (p Policy) deleteWithParents(plan *Plan, have topology.Topology) {
	for _, r := range p.unmanagedResources(have) {
		needs := topology.Dependencies(r)
		i := slices.IndexFunc(needs, func(need topology.Ref) bool { return plan.Change(need).Effect == Delete })
		if i >= 0 && isChild(r) {
			plan.Changes = append(plan.Changes, Change{
				Ref:    r.Ref(),
				Effect: Delete,
				Have:   r,
				Reason: condition.Of(condition.UnmanagedDeletedWithParent, "resource", needs[i]),
			})
		}
	}
}

// listUnmanaged fills plan.Unmanaged with the unmanaged items that the plan keeps, except those that a lifecycle override
// ignores.
func (p Policy) listUnmanaged(plan *Plan) {
	for _, u := range p.Unmanaged {
		lifecycle := p.Lifecycles.Of(u.Ref, u.Field).Lifecycle
		entryRemoved := u.Field != "" && u.Remove && lifecycle.Manages()
		removed := entryRemoved || plan.Change(u.Ref).Effect == Delete
		if !removed && lifecycle != topology.Ignore {
			plan.Unmanaged = append(plan.Unmanaged, u)
		}
	}
}
