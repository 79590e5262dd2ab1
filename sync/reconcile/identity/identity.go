// Package identity answers one question: does AWS still show the account, VPC and etcd volumes that this cluster had
// before?
//
// To a planner, a cluster that AWS does not list is a cluster to create. With another account's credentials, or after one
// empty answer, it would create an empty cluster beside the real one. This package prevents that. Each reconcile records
// where the cluster is, its [Identity], beside the state store (record.go). The next one compares (check.go):
//
//   - Another account or region: an error, and nothing is planned.
//   - The VPC or a volume is not listed, but AWS finds it by its id: an error, and the next reconcile asks again.
//     The same holds for gateways, route tables, addresses and DHCP options, which are created again once they are gone.
//   - The VPC or a volume is really gone: the plan refuses to create it, until the author confirms the loss.
//
// It also keeps a cluster from claiming the stores, names or instance profiles of another one (claims.go).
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
	"github.com/quorate/quorate/topology"
)

// An Identity is where a cluster was observed. It is zero for a cluster that never existed, or that was deleted.
type Identity struct {
	Account string `json:"account,omitempty"`
	Region  string `json:"region,omitempty"`
	VPC     string `json:"vpc,omitempty"`
	// Volumes are the ids of its etcd volumes by their names.
	Volumes map[string]string `json:"volumes,omitempty"`
	// Network are the ids of its [repeatable] resources.
	Network map[topology.Ref]string `json:"network,omitempty"`
	// Created are the resources that Quorate has created and that AWS has not shown yet.
	Created creation.Log `json:"created,omitempty"`
	// Deleting says that the cluster is being deleted. What is gone then is no loss: it is created again if the author
	// takes the deletion back.
	Deleting bool `json:"deleting,omitempty"`
	// Recreated says that the author has given up or deleted an earlier cluster of this name, and that no volume was observed since.
	// What the state store says of etcd is about the earlier one then.
	Recreated bool `json:"recreated,omitempty"`
}

// repeatable are the kinds of which AWS would create a second one. All others have a name or a range that it keeps unique.
var repeatable = []topology.Kind{
	topology.KindDHCPOptions, topology.KindInternetGateway, topology.KindRouteTable, topology.KindElasticIP, topology.KindNATGateway,
}

// observe is the identity that AWS lists now.
func observe(account string, c desired.Cluster, state actual.State) Identity {
	h := Identity{Account: account, Region: c.Region, Volumes: map[string]string{}, Network: map[topology.Ref]string{}}
	for ref, r := range state.Topology.All() {
		if slices.Contains(repeatable, ref.Kind) && topology.Owner(r) == topology.Owned {
			h.Network[ref] = state.Bindings[ref]
		}
	}
	for _, v := range topology.Of[topology.VPC](state.Topology) {
		h.VPC = state.Bindings[v.Ref()]
	}
	for _, v := range topology.Of[topology.Volume](state.Topology) {
		h.Volumes[v.Name] = state.Bindings[v.Ref()]
	}
	return h
}

// merge adds what was observed. A VPC or a volume that AWS no longer lists stays, so that the next reconcile misses it, too.
func (h Identity) merge(observed Identity) Identity {
	volumes := map[string]string{}
	maps.Copy(volumes, h.Volumes)
	maps.Copy(volumes, observed.Volumes)
	observed.VPC = cmp.Or(observed.VPC, h.VPC)
	observed.Volumes = volumes
	observed.Recreated = h.Recreated && len(volumes) == 0
	return observed
}

// unlisted are the ids of the volumes and the VPC that were not observed.
func (h Identity) unlisted(observed Identity) []string {
	var ids []string
	for _, name := range slices.Sorted(maps.Keys(h.Volumes)) {
		if observed.Volumes[name] == "" {
			ids = append(ids, h.Volumes[name])
		}
	}
	if h.VPC != "" && h.VPC != observed.VPC {
		ids = append(ids, h.VPC)
	}
	return ids
}

// missing are the ids of the repeatable resources that are still wanted and that were not observed, by any name.
func (h Identity) missing(want topology.Topology, observed topology.Bindings) []string {
	ids := []string{}
	listed := slices.Collect(maps.Values(observed))
	for ref := range want.All() {
		if id := h.Network[ref]; id != "" && !slices.Contains(listed, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
