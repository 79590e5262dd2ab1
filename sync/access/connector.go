package access

import (
	"context"
	"sync"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/kube"
)

// A connector finds the credentials and the route to a cluster's etcd members and Kubernetes API.
type connector struct {
	cfg      Config
	accounts *Accounts
	// transports maps a cluster name to the HTTP transport that was last used for its Kubernetes API.
	transports sync.Map
}

// A connection holds the clients for a cluster's AWS account, Kubernetes API and etcd.
type connection struct {
	*clients
	nodes  apply.Kubernetes // nil without access to Kubernetes
	prober etcdclient.Prober
}

// connect opens the clients for a cluster's AWS account, Kubernetes API and etcd.
func (c *connector) connect(ctx context.Context, cluster desired.Cluster) (connection, error) {
	opened, err := c.accounts.clusterClients(ctx, cluster)
	if err != nil {
		return connection{}, err
	}
	conn := connection{clients: opened}

	var api *kube.Cluster
	if replaced := c.cfg.Environment.Kubernetes; replaced != nil {
		conn.nodes = replaced(cluster.Name)
	} else {
		api, err = c.openKubernetes(ctx, cluster)
		if err != nil {
			return connection{}, err
		}
		if api != nil { // a nil pointer would make the interface non-nil
			conn.nodes = api
		}
	}

	conn.prober, err = c.newEtcdProber(ctx, cluster, api)
	if err != nil {
		return connection{}, err
	}
	return conn, nil
}
