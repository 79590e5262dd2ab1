package order

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// implicitDependencies maps a kind to a kind that it depends on although none of its fields refers to it:
//
//   - AWS rejects internet-facing resources until the VPC has an internet gateway, and they block the gateway's deletion.
//   - A subnet must lie within one of the VPC's CIDRs.
//   - Event rules and lifecycle hooks feed the queue. They are observed only while it exists, so they must be deleted first.
//   - Instances need the shared files of the state store. etcd-manager reads the member count when it first sees an instance,
//     and does not read it again if that was too early.
var implicitDependencies = map[topology.Kind]topology.Kind{
	topology.KindNATGateway:   topology.KindInternetGateway,
	topology.KindLoadBalancer: topology.KindInternetGateway,
	topology.KindSubnet:       topology.KindVPCCIDR,
	topology.KindClassicELB:   topology.KindInternetGateway,

	topology.KindEventRule:     topology.KindQueue,
	topology.KindLifecycleHook: topology.KindQueue,

	topology.KindStoreFile:      topology.KindStoreSecret,
	topology.KindLaunchTemplate: topology.KindStoreFile,
}

// addonChannel is the file that lists the addons. It must be written after them, because the control plane applies an addon only
// once, when it sees a new hash in this file.
var addonChannel = topology.StoreFile{Path: topology.BootstrapChannel}.Ref()

// clusterManifest must be written after the channel. Until then, it has the tags of the addons that the channel lists; see
// addons.SpareNodes. Like [diff.OwnObjectsRef], it also shows which access is yet to be revoked; see prune.RevokeAccess.
var clusterManifest = topology.StoreFile{Path: topology.ClusterManifest}.Ref()

// sortKey returns the key by which a change is sorted. It puts the addon channel after the other files in its folder.
func sortKey(ref topology.Ref) topology.Ref {
	if ref == addonChannel {
		ref.Name = "addons/~" // "~" sorts after every other printable ASCII character
	}
	return ref
}

// dependsOn reports whether a resource depends on another, either through a reference or implicitly.
func dependsOn(resource topology.Resource, other topology.Ref) bool {
	isAddon := other != addonChannel && strings.HasPrefix(other.Name, "addons/")
	if resource.Ref() == addonChannel && isAddon {
		return true
	}
	isManifest := resource.Ref() == clusterManifest || resource.Ref() == diff.OwnObjectsRef
	if isManifest && other == addonChannel {
		return true
	}
	return slices.Contains(topology.Dependencies(resource), other) || implicitDependencies[resource.Ref().Kind] == other.Kind
}

// maxNamedDependencies is how many other resources a [Step.OrderReason] names.
const maxNamedDependencies = 3

// orderByDependency returns steps that each wait for their dependencies, both in changes and in earlier. changes must be sorted
// by kind, which already puts dependencies first.
func orderByDependency(changes []diff.Change, earlier []Step) []Step {
	steps := make([]Step, 0, len(changes))
	for _, change := range changes {
		var after []topology.Ref
		for _, step := range earlier {
			if dependsOn(change.Want, step.Change.Ref) {
				after = append(after, step.Change.Ref)
			}
		}
		for _, other := range changes {
			// A template also waits for the roles that get their new permissions while they retain the old ones.
			awaitsRole := change.Ref.Kind == topology.KindLaunchTemplate && diff.RetainsPermissions(other.Want)
			if dependsOn(change.Want, other.Ref) || awaitsRole {
				after = append(after, other.Ref)
			}
		}

		why := "nothing that it needs has to change first"
		if len(after) > 0 {
			why = "it needs " + printable.JoinFirst(after, maxNamedDependencies, ", ")
		}
		steps = append(steps, Step{Change: change, After: after, OrderReason: why})
	}
	return steps
}

// orderByReverseDependency returns deletion steps that wait for all earlier steps, and for the deletion of everything that
// depends on their resource. It reverses changes in place.
func orderByReverseDependency(changes []diff.Change, earlier []Step, why string) []Step {
	after := finalSteps(earlier)
	slices.Reverse(changes)

	steps := make([]Step, 0, len(changes))
	for _, change := range changes {
		dependents := findDependents(change.Ref, changes)
		step := Step{
			Change:      change,
			After:       topology.SortRefs(append(slices.Clone(after), dependents...)),
			OrderReason: why,
		}
		if len(dependents) > 0 {
			step.OrderReason = why + ", and " + printable.JoinFirst(dependents, maxNamedDependencies, ", ") + " must be gone first"
		}
		steps = append(steps, step)
	}
	return steps
}

// findDependents returns the sorted references of the changes whose existing resource depends on ref.
func findDependents(ref topology.Ref, changes []diff.Change) []topology.Ref {
	var dependents []topology.Ref
	for _, change := range changes {
		// What the instances of a node pool use is not known, so all else stays until they are gone.
		mayUseIt := change.IsNodePool() && ref.Kind != topology.KindNodePool
		usesIt := change.Ref != ref && dependsOn(change.Have, ref)
		if mayUseIt || usesIt {
			dependents = append(dependents, change.Ref)
		}
	}
	return topology.SortRefs(dependents)
}
