package kopsnode

import "fmt"

// clientPorts are the client ports that kops assigns, by etcd cluster.
var clientPorts = map[string]int{"main": 4001, "events": 4002, "cilium": 4003, "leases": 4004}

// MemberAddress returns the client address of an etcd member, such as etcd-events-a.internal.ha.example.com:4002. Only
// [Nodes.DialContext] resolves these names.
func MemberAddress(cluster, etcd, member string) string {
	name := "etcd-" + etcd + "-" + member
	if etcd == "main" {
		name = "etcd-" + member
	}
	return fmt.Sprintf("%s.internal.%s:%d", name, cluster, clientPorts[etcd])
}
