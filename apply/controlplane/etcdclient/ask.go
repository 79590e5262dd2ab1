package etcdclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/condition"
)

// answer is what one member said of itself and its cluster in one round.
type answer struct {
	err      error // it said nothing
	id       uint64
	cluster  uint64
	leader   uint64
	learner  bool
	index    uint64 // last log entry known to be committed
	applied  uint64 // last log entry applied
	size     Size
	revision int64
	version  string
	members  []listed
}

// listed is one entry of the member list.
type listed struct {
	id      uint64
	name    string // empty until it has started
	peer    string // URL
	learner bool
}

// round is one answer of every member that has an address, by name.
type round map[string]answer

// alarms are the alarms raised, by member id, or why they are unknown.
type alarms struct {
	err      error
	byMember map[uint64]string // all but NOSPACE
	noSpace  []uint64
}

// session holds a connection to every member of one cluster that can be reached.
type session struct {
	cluster Cluster
	prober  Prober
	conns   []net.Conn
	clients map[string]*clientv3.Client
	broken  map[string]error // of the members that cannot
}

func (p Prober) connect(ctx context.Context, c Cluster) *session {
	s := &session{cluster: c, prober: p, clients: map[string]*clientv3.Client{}, broken: map[string]error{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range c.Members {
		if !m.Address.IsValid() {
			continue
		}
		wg.Go(func() {
			conn, err := p.reach(ctx, c, m)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				s.broken[m.Name] = err
				return
			}
			s.conns = append(s.conns, conn)
			if s.clients[m.Name], err = p.client(m, conn); err != nil {
				s.broken[m.Name] = err
				delete(s.clients, m.Name)
			}
		})
	}
	wg.Wait()
	if len(s.clients) == 0 && p.Forward == nil {
		s.adviseRoute()
	}
	return s
}

// adviseRoute says what may be missing where no instance answered at all.
func (s *session) adviseRoute() {
	for name, err := range s.broken {
		if !refuses(err) {
			s.broken[name] = fmt.Errorf("%w; %w", err, errNoRoute)
		}
	}
}

func (p Prober) client(m Member, conn net.Conn) (_ *clientv3.Client, err error) {
	defer condition.Recover(&err)
	fence := &fenced{Conn: conn}
	return clientv3.New(clientv3.Config{
		Endpoints:       []string{"http://" + m.Address.String()}, // the connection has its TLS already
		Logger:          zap.NewNop(),                             // what goes wrong is in the answers
		MaxUnaryRetries: 1,                                        // attempts, in truth
		DialOptions:     []grpc.DialOption{grpc.WithChainUnaryInterceptor(fence.guard(p.Guard), failFast), grpc.WithContextDialer(once(fence))},
	})
}

// failFast takes back that etcd's client waits for a connection until its time is over: a member that
// refuses one has answered, and says why in its error.
func failFast(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return invoke(ctx, method, req, reply, cc, append(opts, grpc.WaitForReady(false))...)
}

func (s *session) close() {
	for _, c := range s.clients {
		c.Close()
	}
	for _, c := range s.conns {
		c.Close() // gRPC may not have taken it
	}
}

// round asks every member at the same time.
func (s *session) round(ctx context.Context) round {
	var mu sync.Mutex
	answers := round{}
	for name, err := range s.broken {
		answers[name] = answer{err: err}
	}
	var wg sync.WaitGroup
	for name, c := range s.clients {
		wg.Go(func() {
			a := s.hear(ctx, name, c)
			mu.Lock()
			defer mu.Unlock()
			answers[name] = a
		})
	}
	wg.Wait()
	answers.name(s.cluster)
	return answers
}

// hear asks a member, and finds out whether it is silent for want of a certificate.
func (s *session) hear(ctx context.Context, name string, c *clientv3.Client) (a answer) {
	defer condition.Recover(&a.err)
	if a = s.ask(ctx, c); a.err != nil && s.prober.TLS == nil && s.prober.wantsTLS(ctx, s.cluster.member(name)) {
		a.err = errNoKey
	}
	return a
}

// ask wants to know the member list that a majority agrees on now, and the member's own state. The list comes
// first: a member that was removed cannot give it, and etcd panics when it is asked for the state of such a
// one before it has stopped. A learner is not allowed to give it.
func (s *session) ask(ctx context.Context, c *clientv3.Client) answer {
	ctx, cancel := context.WithTimeout(ctx, s.prober.patience())
	defer cancel()
	list, err := c.MemberList(ctx)
	if err != nil && !errors.Is(err, rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)) {
		return answer{err: err}
	}
	// The client's own Status would open another connection.
	status, err := etcdserverpb.NewMaintenanceClient(c.ActiveConnection()).Status(ctx, &etcdserverpb.StatusRequest{})
	if err != nil {
		return answer{err: err}
	}
	a := answer{
		id: status.Header.GetMemberId(), cluster: status.Header.GetClusterId(), leader: status.Leader,
		learner: status.IsLearner, index: status.RaftIndex, applied: status.RaftAppliedIndex, version: status.Version,
		size: Size{File: status.DbSize, InUse: status.DbSizeInUse, Quota: status.DbSizeQuota}, revision: status.Header.GetRevision(),
	}
	if a.learner || list == nil {
		a.learner = true // it was one when it was asked for the list; the next round knows better
		return a
	}
	for _, m := range list.Members {
		a.members = append(a.members, listed{
			id: m.GetID(), name: m.GetName(), peer: cmp.Or(m.GetPeerURLs()...), learner: m.GetIsLearner(),
		})
	}
	slices.SortFunc(a.members, func(x, y listed) int { return cmp.Compare(x.id, y.id) })
	return a
}

// alarms asks one voter after the other until one answers. The question goes through the log, so that the
// answer also shows that a majority still writes; asking every member would show nothing more.
func (s *session) alarms(ctx context.Context, r round) alarms {
	last := errors.New("no voter to ask")
	for _, name := range slices.Sorted(maps.Keys(s.clients)) {
		if a := r[name]; a.err != nil || a.learner {
			continue
		}
		found, err := s.askAlarms(ctx, s.clients[name])
		if err == nil {
			return found
		}
		last = err
	}
	return alarms{err: last}
}

func (s *session) askAlarms(ctx context.Context, c *clientv3.Client) (alarms, error) {
	ctx, cancel := context.WithTimeout(ctx, s.prober.patience())
	defer cancel()
	resp, err := c.AlarmList(ctx)
	if err != nil {
		return alarms{}, err
	}
	raised := alarms{byMember: map[uint64]string{}}
	for _, a := range resp.Alarms {
		switch a.GetAlarm() {
		case etcdserverpb.AlarmType_NONE:
		case etcdserverpb.AlarmType_NOSPACE:
			raised.noSpace = append(raised.noSpace, a.GetMemberID())
		default:
			raised.byMember[a.GetMemberID()] = a.GetAlarm().String()
		}
	}
	return raised, nil
}
