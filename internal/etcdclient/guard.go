package etcdclient

import (
	"context"
	"errors"
	"net"
	"path"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// A Guard returns an error if a call that changes etcd may not be sent now, because this process no longer holds the lease, the
// lock that lets only one Quorate process change a cluster. operation is etcd's name of the call, such as "MemberRemove".
type Guard func(ctx context.Context, operation string) error

// errReadOnly is returned for every call that changes something if the Prober has no Guard.
var errReadOnly = errors.New("this etcd client is read-only")

// readOnlyMethods are the gRPC methods that change nothing. Every method that is not listed needs the guard's approval.
var readOnlyMethods = map[string]bool{
	etcdserverpb.Cluster_MemberList_FullMethodName: true,
	etcdserverpb.Maintenance_Status_FullMethodName: true,
	etcdserverpb.Maintenance_HashKV_FullMethodName: true,
	etcdserverpb.KV_Range_FullMethodName:           true,
}

// intercept is a gRPC interceptor that checks the guard before each call that changes something, including retries.
func (g Guard) intercept(
	ctx context.Context,
	method string,
	req, reply any,
	cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	if isReadOnlyCall(method, req) {
		return invoke(ctx, method, req, reply, cc, opts...)
	}

	if g == nil {
		return errReadOnly
	}
	if err := g(ctx, path.Base(method)); err != nil {
		return err
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}

// isReadOnlyCall reports whether a call changes nothing. The Alarm method lists, raises and disarms alarms, so its action
// decides.
func isReadOnlyCall(method string, req any) bool {
	alarm, isAlarm := req.(*etcdserverpb.AlarmRequest)
	return readOnlyMethods[method] || (isAlarm && alarm.GetAction() == etcdserverpb.AlarmRequest_GET)
}

// A fencedConn checks the guard again before each network write, once check is set. gRPC sends from a queue, and the process can
// be suspended and lose its lease while a call waits there.
type fencedConn struct {
	net.Conn
	check atomic.Pointer[func() error]
}

func (f *fencedConn) Write(b []byte) (int, error) {
	if check := f.check.Load(); check != nil {
		if err := (*check)(); err != nil {
			return 0, err
		}
	}
	return f.Conn.Write(b)
}

// interceptor returns [Guard.intercept] for this connection. From the first call that changes something, it also makes every
// network write check the guard.
func (f *fencedConn) interceptor(guard Guard) grpc.UnaryClientInterceptor {
	return func(
		ctx context.Context,
		method string,
		req, reply any,
		cc *grpc.ClientConn,
		invoke grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		if guard != nil && !isReadOnlyCall(method, req) {
			check := func() error { return guard(ctx, path.Base(method)) }
			f.check.Store(&check)
		}
		return guard.intercept(ctx, method, req, reply, cc, invoke, opts...)
	}
}
