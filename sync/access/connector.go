package access

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/queue"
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

// Disconnect closes the idle connections to a cluster's Kubernetes API. A service with many clusters would otherwise keep one
// open for each cluster that was checked in the last 90 seconds.
func (p *Provider) Disconnect(cluster string) {
	if transport, found := p.connector.transports.LoadAndDelete(cluster); found {
		utilnet.CloseIdleConnectionsFor(transport.(http.RoundTripper))
	}
}

// blockingTransport tells the service's work queue when a request to a cluster starts and ends. The queue frees the worker of a
// slow request, so that an unresponsive cluster does not delay the others.
type blockingTransport struct{ next http.RoundTripper }

func (b blockingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	endCall := queue.BeginBlockingCall(request.Context())
	defer endCall()

	return netutil.SendWithIdleTimeout(b.next.RoundTrip, request, apiIdleTimeout)
}

// apiIdleTimeout ends a request to a silent Kubernetes API if its caller has set no deadline. It exceeds the timeout of a step.
const apiIdleTimeout = 3 * time.Minute

// blockingDialer returns a dialer that tells the work queue about each connection attempt to etcd, so that a slow one does not
// tie up a worker.
func blockingDialer(dial Dialer) Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		endCall := queue.BeginBlockingCall(ctx)
		defer endCall()

		return dial(ctx, network, address)
	}
}
