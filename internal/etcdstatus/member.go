// Package etcdstatus describes etcd clusters as plain values: where their members are, and what a probe has found.
//
// Start with [Report]. Package etcdclient produces it.
package etcdstatus

import (
	"net"
	"net/netip"
	"strconv"
)

// ports are the ports that kops assigns to an etcd cluster. They are the same on every instance.
type ports struct {
	client, peer uint16
	// quarantine is the client port while etcd-manager keeps the API servers away from etcd.
	quarantine uint16
}

// portsOf has the ports of each etcd cluster that kops knows, by its name.
var portsOf = map[string]ports{
	"main":   {client: 4001, peer: 2380, quarantine: 3994},
	"events": {client: 4002, peer: 2381, quarantine: 3995},
	"cilium": {client: 4003, peer: 2382, quarantine: 3992},
	"leases": {client: 4004, peer: 2383, quarantine: 4005},
}

// MemberEndpoints returns the client port of an etcd member, and the host and port of its peer URL, following the conventions of kops.
func MemberEndpoints(cluster, etcd, member string) (client uint16, peer string) {
	assigned := portsOf[etcd]
	host := ManagerName(etcd, member) + ".internal." + cluster
	return assigned.client, net.JoinHostPort(host, strconv.Itoa(int(assigned.peer)))
}

// ManagerName returns etcd-manager's name for a member. Member "a" of the manifest is etcd-a, or etcd-events-a.
func ManagerName(etcd, member string) string {
	if etcd == "main" {
		return "etcd-" + member
	}
	return "etcd-" + etcd + "-" + member
}

// Cluster is an etcd cluster with the current addresses of its desired members.
type Cluster struct {
	Name    string // "main", "events"
	Members []Member
}

// Member is one desired member, named as in the manifest. Instance is the ID of the instance that hosts it, and Address is its
// client address. Both are zero if it has no live instance. Peer is the host and port of its peer URL, which identifies a member
// that was added but has not started.
type Member struct {
	Name, Zone string
	Instance   string
	Address    netip.AddrPort
	Peer       string
}

// QuarantinePort returns the client port of an etcd cluster while etcd-manager keeps the API servers away from it.
func QuarantinePort(etcd string) uint16 { return portsOf[etcd].quarantine }
