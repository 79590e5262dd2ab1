package access

import (
	"context"
	"net"
	"net/http"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/sync/queue"
)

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
