package kubeclient

import (
	"context"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"k8s.io/client-go/kubernetes"
)

// Cluster is the Kubernetes API of one cluster.
type Cluster struct {
	api kubernetes.Interface
	now func() time.Time

	// guard and until are set by [Cluster.WithGuard]. A nil guard allows everything.
	guard func(ctx context.Context, operation string) error
	until func() time.Time

	// pageTimeout bounds each request that reads nodes. timedOut is when such a request last timed out.
	pageTimeout time.Duration
	timedOut    *atomic.Pointer[time.Time]
}

// New returns a Cluster without calling the API server. If now is nil, it uses [time.Now].
func New(api kubernetes.Interface, now func() time.Time) Cluster {
	if now == nil {
		now = time.Now
	}
	return Cluster{api: api, now: now, pageTimeout: nodePageTimeout, timedOut: new(atomic.Pointer[time.Time])}
}

// WithGuard returns a copy of c that calls guard before each request that changes a node or removes a pod. If guard returns an
// error, the request is not sent. The request is canceled at the time that until returns. guard must not call the API server,
// because it also runs while a request is being written.
func (c Cluster) WithGuard(guard func(ctx context.Context, operation string) error, until func() time.Time) Cluster {
	c.guard = guard
	c.until = until
	return c
}

// sendGuarded sends one mutating request if the guard allows it. It checks the guard again just before the body is written to
// the socket, because client-go retries by itself, and a suspended process resumes before its timers fire.
func (c Cluster) sendGuarded(ctx context.Context, operation string, send func(context.Context) error) error {
	if c.guard == nil {
		return send(ctx)
	}
	if err := c.guard(ctx, operation); err != nil {
		return err
	}

	ctx, cancel := context.WithDeadline(ctx, c.until())
	defer cancel()

	var conn atomic.Pointer[net.Conn]
	trace := &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { conn.Store(&got.Conn) },
		WroteHeaders: func() {
			open := conn.Load()
			if open == nil {
				return
			}

			// A trace cannot fail a request. Closing the connection keeps the body from being sent.
			if err := c.guard(ctx, operation); err != nil {
				_ = (*open).Close()
			}
		},
	}
	return send(httptrace.WithClientTrace(ctx, trace))
}
