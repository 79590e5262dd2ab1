package access

import (
	"context"
	"net"
	"net/http"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/quorate/quorate/actual/inventory"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/queue"
)

// Inventory returns the resource inventory that all clusters of c's [Account] share. It makes no request.
func (p *Provider) Inventory(c desired.Cluster) *inventory.Account {
	key := p.AccountOf(c)
	name := c.Name
	known, found := p.inventories.Load(key)
	if !found {
		known, _ = p.inventories.LoadOrStore(key, inventory.New(c.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
			shared, err := p.accountClients(ctx, desired.Cluster{Name: name, Region: region})
			if err != nil {
				return awsapi.Clients{}, err
			}
			return shared.reader, nil
		}))
	}
	return known.(*inventory.Account)
}

// Disconnect closes the idle connections to a cluster's Kubernetes API. A fleet would otherwise keep one open for each cluster that
// was checked in the last 90 seconds.
func (p *Provider) Disconnect(cluster string) {
	if transport, found := p.transports.LoadAndDelete(cluster); found {
		utilnet.CloseIdleConnectionsFor(transport.(http.RoundTripper))
	}
}

type cachedKeysKey struct{}

// WithCachedKeys returns a context in which cached CA keys are used however old they are. It is meant for health probes. If a key
// was replaced, the probe fails and the reconcile that follows reads the key again.
func WithCachedKeys(ctx context.Context) context.Context {
	return context.WithValue(ctx, cachedKeysKey{}, true)
}

// blockingTransport marks each request as blocking in the work queue, so that an unresponsive cluster does not tie up a worker.
type blockingTransport struct{ next http.RoundTripper }

func (b blockingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	defer queue.BeginBlockingCall(request.Context())()
	return b.next.RoundTrip(request)
}

// blockingDialer marks each connection attempt to etcd as blocking in the work queue, like [blockingTransport].
func blockingDialer(dial Dialer) Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		defer queue.BeginBlockingCall(ctx)()
		return dial(ctx, network, address)
	}
}
