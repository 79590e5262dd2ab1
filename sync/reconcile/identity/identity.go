// Package identity checks that AWS still has the account, VPC and etcd volumes that a cluster had before.
//
// A planner creates any cluster that AWS does not list. With another account's credentials, or after one empty response, it would
// create an empty cluster next to the real one. To prevent that, each reconcile records the cluster's [Identity] next to the
// state store (record.go), and the next one compares it with AWS (check.go):
//
//   - Another account or region is an error, and nothing is planned.
//   - If the VPC or a volume is not listed, but AWS finds it by ID, that is an error, and the next reconcile tries again. The
//     same applies to gateways, route tables, Elastic IPs and DHCP options, which are recreated once they are really gone.
//   - If the VPC or a volume is really gone, the plan refuses to recreate it until the author confirms the loss.
//
// The package also keeps a cluster from claiming the stores, names or instance profiles of another one (claims.go).
//
// Start with [Checker.Check] and [Checker.CheckClaims].
package identity

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

// An Identity is where a cluster was observed. It is zero for a cluster that never existed, or that was deleted.
type Identity struct {
	Account string `json:"account,omitempty"`
	Region  string `json:"region,omitempty"`
	VPC     string `json:"vpc,omitempty"`
	// Volumes are the IDs of the etcd volumes, by name.
	Volumes map[string]string `json:"volumes,omitempty"`
	// Network has the IDs of the resources that AWS would create a second time instead of rejecting the request, such as NAT
	// gateways.
	Network map[topology.Ref]string `json:"network,omitempty"`
	// Created are the resources that Quorate has created and that AWS has not shown yet.
	Created creation.Log `json:"created,omitempty"`
	// Deleting is set while the cluster is being deleted. Missing resources then do not count as lost, and are recreated if the
	// deletion is reverted.
	Deleting bool `json:"deleting,omitempty"`
	// Recreated is set if an earlier cluster of this name was deleted, or a user confirmed the loss of its VPC, and no volume has
	// been observed since. The etcd files in the state store then belong to the earlier cluster.
	Recreated bool `json:"recreated,omitempty"`
}

// duplicableKinds are the kinds of which AWS would create a duplicate. All others have a name or a CIDR that AWS keeps unique.
var duplicableKinds = []topology.Kind{
	topology.KindDHCPOptions, topology.KindInternetGateway, topology.KindRouteTable, topology.KindElasticIP, topology.KindNATGateway,
}

// observedIdentity returns the identity that an observation of AWS shows.
func observedIdentity(account string, c desired.Cluster, state actual.State) Identity {
	ident := Identity{
		Account: account,
		Region:  c.Region,
		Volumes: map[string]string{},
		Network: map[topology.Ref]string{},
	}

	for ref, r := range state.Topology.All() {
		if slices.Contains(duplicableKinds, ref.Kind) && topology.OwnershipOf(r) == topology.Owned {
			ident.Network[ref] = state.Bindings[ref]
		}
	}
	for _, v := range topology.Of[topology.VPC](state.Topology) {
		ident.VPC = state.Bindings[v.Ref()]
	}
	for _, v := range topology.Of[topology.Volume](state.Topology) {
		ident.Volumes[v.Name] = state.Bindings[v.Ref()]
	}
	return ident
}

// merge returns the identity updated with an observation. It keeps a VPC or volume that AWS no longer lists, so that the next
// reconcile also notices the loss.
func (ident Identity) merge(observed Identity) Identity {
	volumes := map[string]string{}
	maps.Copy(volumes, ident.Volumes)
	maps.Copy(volumes, observed.Volumes)

	observed.VPC = cmp.Or(observed.VPC, ident.VPC)
	observed.Volumes = volumes
	observed.Recreated = ident.Recreated && len(volumes) == 0
	return observed
}

// unlistedIDs returns the IDs of the recorded volumes and VPC that were not observed.
func (ident Identity) unlistedIDs(observed Identity) []string {
	var ids []string
	for _, name := range slices.Sorted(maps.Keys(ident.Volumes)) {
		if observed.Volumes[name] == "" {
			ids = append(ids, ident.Volumes[name])
		}
	}
	if ident.VPC != "" && ident.VPC != observed.VPC {
		ids = append(ids, ident.VPC)
	}
	return ids
}

// missingNetworkIDs returns the IDs in Network that are still desired, but were not observed under any name.
func (ident Identity) missingNetworkIDs(want topology.Topology, observed topology.Bindings) []string {
	var ids []string
	listed := slices.Collect(maps.Values(observed))
	for ref := range want.All() {
		if id := ident.Network[ref]; id != "" && !slices.Contains(listed, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
