package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// session holds a connection to every member of one cluster that can be reached.
type session struct {
	cluster       etcdstatus.Cluster
	prober        Prober
	conns         []net.Conn
	clients       map[string]*clientv3.Client
	connectErrors map[string]error // by name, for the members that cannot be reached
}

// errNoMemberReachable is the error of an operation that needs any one member, if the session has none.
var errNoMemberReachable = errors.New("no member can be reached")

// connect dials all members that have an address, concurrently. The caller must close the session.
func (p Prober) connect(ctx context.Context, cluster etcdstatus.Cluster) *session {
	s := &session{
		cluster:       cluster,
		prober:        p,
		clients:       map[string]*clientv3.Client{},
		connectErrors: map[string]error{},
	}

	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, member := range cluster.Members {
		if !member.Address.IsValid() {
			continue
		}
		wg.Go(func() {
			conn, err := p.dialMember(ctx, cluster, member)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				s.connectErrors[member.Name] = err
				return
			}
			s.conns = append(s.conns, conn)

			client, err := p.newClient(member, conn)
			if err != nil {
				s.connectErrors[member.Name] = fmt.Errorf("create an etcd client: %w", err)
				return
			}
			s.clients[member.Name] = client
		})
	}
	wg.Wait()

	if len(s.clients) == 0 && p.Forward == nil {
		s.addRouteHint()
	}
	return s
}

// reachedMembers returns the names of the members that the session has a client for, sorted.
func (s *session) reachedMembers() []string { return slices.Sorted(maps.Keys(s.clients)) }

// addRouteHint adds advice on network access to the connection errors. It is for when no member could be reached. A refused
// connection gets no hint, because it shows that there is a route.
func (s *session) addRouteHint() {
	for name, err := range s.connectErrors {
		if !isConnectionRefused(err) {
			s.connectErrors[name] = fmt.Errorf("%w; %w", err, errNoRoute)
		}
	}
}

// newClient returns an etcd client that uses only conn, and that calls p.Guard before each write, to check that this process may
// still change etcd.
func (p Prober) newClient(member etcdstatus.Member, conn net.Conn) (_ *clientv3.Client, err error) {
	defer condition.Recover(&err)

	fence := &fencedConn{Conn: conn}
	return clientv3.New(clientv3.Config{
		Endpoints:       []string{"http://" + member.Address.String()}, // the connection has its TLS already
		Logger:          zap.NewNop(),                                  // errors are returned instead
		MaxUnaryRetries: 1,                                             // counts attempts, so this means no retry
		DialOptions: []grpc.DialOption{
			grpc.WithChainUnaryInterceptor(fence.interceptor(p.Guard), failFast),
			grpc.WithContextDialer(singleUseDialer(fence)),
		},
	})
}

// failFast turns off gRPC's wait-for-ready, which the etcd client turns on. A call to a member that refuses the connection then
// fails at once with the real error, instead of timing out.
func failFast(
	ctx context.Context,
	method string,
	req, reply any,
	cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	return invoke(ctx, method, req, reply, cc, append(opts, grpc.WaitForReady(false))...)
}

func (s *session) close() {
	for _, client := range s.clients {
		client.Close()
	}
	for _, conn := range s.conns {
		conn.Close() // gRPC may not have taken it
	}
}

// HasDirectRoute reports whether a member can be reached without the Kubernetes API.
func (p Prober) HasDirectRoute(ctx context.Context, cluster etcdstatus.Cluster) bool {
	p.Forward = nil
	s := p.connect(ctx, cluster)
	defer s.close()
	return len(s.clients) > 0
}
