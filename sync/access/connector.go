package access

import (
	"context"
	"sync"

	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/kubeclient"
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
	// api is nil without access to Kubernetes. ports is also nil if the [Environment] replaces the API.
	api    *kubeclient.Cluster
	ports  *kubeclient.PortForwarder
	prober etcdclient.Prober
}

// connect opens the clients for a cluster's AWS account, Kubernetes API and etcd.
func (c *connector) connect(ctx context.Context, cluster desired.Cluster) (connection, error) {
	opened, err := c.accounts.clusterClients(ctx, cluster)
	if err != nil {
		return connection{}, err
	}
	conn := connection{clients: opened}

	if replaced := c.cfg.Environment.Kubernetes; replaced != nil {
		conn.api = replaced(cluster.Name)
	} else {
		conn.api, err = c.openKubernetes(ctx, cluster)
		if err != nil {
			return connection{}, err
		}
		conn.ports = c.newPortForwarder(cluster, conn.api)
	}

	conn.prober, err = c.newEtcdProber(ctx, cluster, conn.ports)
	if err != nil {
		return connection{}, err
	}
	return conn, nil
}

// newPortForwarder returns the route to the cluster's pods through its Kubernetes API. It returns nil if api is nil.
func (c *connector) newPortForwarder(cluster desired.Cluster, api *kubeclient.Cluster) *kubeclient.PortForwarder {
	if api == nil {
		return nil
	}
	return &kubeclient.PortForwarder{
		Cluster: *api,
		Config:  func(ctx context.Context) (*rest.Config, error) { return c.streamConfig(ctx, cluster) },
	}
}
