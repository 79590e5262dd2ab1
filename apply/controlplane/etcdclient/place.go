package etcdclient

import (
	"net"
	"strconv"
)

// ports are those that kops gives to an etcd cluster on every instance that carries a member of it.
type ports struct {
	client, peer uint16
	// quarantine is where etcd serves instead while etcd-manager keeps API servers away from it.
	quarantine uint16
}

var portsOf = map[string]ports{
	"main":   {4001, 2380, 3994},
	"events": {4002, 2381, 3995},
	"cilium": {4003, 2382, 3992},
	"leases": {4004, 2383, 4005},
}

// Place is where a member of an etcd cluster serves by kops's rules: the port for clients, and the host and port
// of its peer URL.
func Place(cluster, etcd, member string) (client uint16, peer string) {
	at := portsOf[etcd]
	return at.client, net.JoinHostPort(managed(etcd, member)+".internal."+cluster, strconv.Itoa(int(at.peer)))
}

// managed is the name that etcd-manager gives to the member that a manifest calls a: etcd-a, or etcd-events-a.
func managed(etcd, member string) string {
	if etcd == "main" {
		return "etcd-" + member
	}
	return "etcd-" + etcd + "-" + member
}

// plain is the manifest's name of a member that etcd lists.
func (c Cluster) plain(listed string) string {
	for _, m := range c.Members {
		if listed == managed(c.Name, m.Name) {
			return m.Name
		}
	}
	return listed
}
