package diff

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/iampolicy"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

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
		return len(role.ManagedPolicies) > 0 || iampolicy.IsInstanceRole(role)
	}
	return false
}

// Unmanaged is an item that was added to the cluster outside Quorate.
type Unmanaged struct {
	Item
	// Exposes names what a security group rule opens beyond what the manifests allow: a service such as "SSH", or any port that it
	// opens to the world. It is empty for all other items.
	Exposes string `json:"exposes,omitempty"`
	// ExposesService is set if that is SSH, the Kubernetes API or etcd.
	ExposesService bool `json:"-"`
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
			if inventory.Contains(item.String()) || IsSSHKeyFile(ref) {
				continue
			}

			services := security.DescribeExposure(actual, want)
			ports := security.DescribeOpenPorts(actual, want)
			unmanaged := Unmanaged{Item: item, Exposes: cmp.Or(services, ports), ExposesService: services != ""}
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
		if topology.OwnershipOf(actual) != topology.Owned || AlwaysKeptReason(actual) != "" {
			return nil
		}
		return []Item{{Ref: actual.Ref()}}
	}

	if topology.OwnershipOf(desired) != topology.Owned {
		return nil
	}
	extra := lists.Subtract(itemsOf(actual), itemsOf(desired))
	return slices.DeleteFunc(extra, func(item Item) bool { return isExclusive(desired, item) })
}

// matches reports whether an entry of quorate.dev/remove-unmanaged selects the item.
func (u Unmanaged) matches(entry string) bool {
	return entry == u.RemovalEntry() || topology.MatchName(entry, u.String())
}

// RemovalEntry returns the entry of quorate.dev/remove-unmanaged to suggest for the item. "exposed" covers no other port than those
// of the services, because a workload may rely on it.
func (u Unmanaged) RemovalEntry() string {
	if u.ExposesService {
		return "exposed"
	}
	return u.String()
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

// LookupUnmanaged returns the entry of [Policy.Unmanaged] for an item, if it was added outside Quorate.
func (p Policy) LookupUnmanaged(item Item) (Unmanaged, bool) {
	i := slices.IndexFunc(p.Unmanaged, func(u Unmanaged) bool { return u.Item == item })
	if i < 0 {
		return Unmanaged{}, false
	}
	return p.Unmanaged[i], true
}

// KeepUnmanagedEntries returns want plus the unmanaged entries of have that must be kept, so that an update does not remove
// them.
func (p Policy) KeepUnmanagedEntries(want, have topology.Resource) topology.Resource {
	ref := want.Ref()
	if !slices.ContainsFunc(p.Unmanaged, func(u Unmanaged) bool { return u.Ref == ref }) {
		return want
	}

	return rewriteFields(want, func(name string, field reflect.Value) {
		if !slices.Contains(additiveFields[ref.Kind], name) {
			return
		}

		mustKeep := func(key string) bool {
			unmanaged, found := p.LookupUnmanaged(Item{Ref: ref, Field: name, Key: key})
			return found && !unmanaged.Remove
		}
		actual := reflect.ValueOf(fieldValue(have, name))
		field.Set(mergeEntries(field, actual, mustKeep))
	})
}

// IsChild reports whether a resource can only exist as part of the resources that it refers to, as a listener or a rule does.
func IsChild(r topology.Resource) bool {
	return r.Ref().Kind == topology.KindListener || settingKinds[r.Ref().Kind]
}
