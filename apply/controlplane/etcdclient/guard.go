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

// A Guard says whether a call that changes something in etcd may go out now: the cluster's lease must still be ours.
// The operation is etcd's name of the call, such as "MemberRemove".
type Guard func(ctx context.Context, operation string) error

// errReadOnly is what a Prober without a guard says to every call that changes something.
var errReadOnly = errors.New("it is read-only")

// reading are the calls that change nothing. Whatever is not among them is asked about, so that no change
// gets past the guard because it is not listed here.
var reading = map[string]bool{
	etcdserverpb.Cluster_MemberList_FullMethodName: true,
	etcdserverpb.Maintenance_Status_FullMethodName: true,
	etcdserverpb.Maintenance_HashKV_FullMethodName: true,
	etcdserverpb.KV_Range_FullMethodName:           true,
}

// ask stands before each call, retries included.
func (g Guard) ask(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if !reads(method, req) {
		if g == nil {
			return errReadOnly
		}
		if err := g(ctx, path.Base(method)); err != nil {
			return err
		}
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}

// reads knows etcd's one call that asks for alarms, raises them and takes them back.
func reads(method string, req any) bool {
	alarm, is := req.(*etcdserverpb.AlarmRequest)
	return reading[method] || is && alarm.GetAction() == etcdserverpb.AlarmRequest_GET
}

// A fenced connection asks once more before each write, from the moment at which it has something to ask. gRPC writes from a
// queue, and a process can be stopped while a call waits there.
type fenced struct {
	net.Conn
	ask atomic.Pointer[func() error]
}

func (f *fenced) Write(b []byte) (int, error) {
	if ask := f.ask.Load(); ask != nil {
		if err := (*ask)(); err != nil {
			return 0, err
		}
	}
	return f.Conn.Write(b)
}

// guard is [Guard.ask] for this connection: after the first call that changes something, every write needs the guard.
func (f *fenced) guard(g Guard) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if g != nil && !reads(method, req) {
			f.ask.Store(new(func() error { return g(ctx, path.Base(method)) }))
		}
		return g.ask(ctx, method, req, reply, cc, invoke, opts...)
	}
}
