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

// memberStatus is what one member reported about itself and its cluster in one probe.
type memberStatus struct {
	err      error // set if it did not answer
	id       uint64
	cluster  uint64
	leader   uint64
	learner  bool
	index    uint64 // last log entry known to be committed
	applied  uint64 // last log entry applied
	size     Size
	revision int64
	version  string
	members  []memberEntry
}

// memberEntry is one entry of the member list.
type memberEntry struct {
	id      uint64
	name    string // empty until it has started
	peer    string // URL
	learner bool
}

// round is the result of probing every member that has an address once, by member name.
type round map[string]memberStatus

// alarms holds the raised alarms of a cluster by member ID, or the error from listing them.
type alarms struct {
	err      error
	byMember map[uint64]string // all but NOSPACE
	noSpace  []uint64
}

// session holds a connection to every member of one cluster that can be reached.
type session struct {
	cluster       Cluster
	prober        Prober
	conns         []net.Conn
	clients       map[string]*clientv3.Client
	connectErrors map[string]error // by name, for the members that cannot be reached
}

// errNoMemberReachable is the error of an operation that needs any one member, if the session has none.
var errNoMemberReachable = errors.New("no member can be reached")

// connect dials all members that have an address, concurrently. The caller must close the session.
func (p Prober) connect(ctx context.Context, cluster Cluster) *session {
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
func (p Prober) newClient(member Member, conn net.Conn) (_ *clientv3.Client, err error) {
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

// probeAll probes all members concurrently. A member that could not be reached gets its connection error.
func (s *session) probeAll(ctx context.Context) round {
	var mu sync.Mutex
	answers := round{}
	for name, err := range s.connectErrors {
		answers[name] = memberStatus{err: err}
	}

	var wg sync.WaitGroup
	for name, client := range s.clients {
		wg.Go(func() {
			answer := s.probeMember(ctx, name, client)
			mu.Lock()
			defer mu.Unlock()
			answers[name] = answer
		})
	}
	wg.Wait()

	answers.normalizeNames(s.cluster)
	return answers
}

// probeMember reads the status of a member. If that fails because the member requires TLS and the prober has no certificate, the
// error is errNoKey.
func (s *session) probeMember(ctx context.Context, name string, client *clientv3.Client) (answer memberStatus) {
	defer condition.Recover(&answer.err)

	answer = s.readMemberStatus(ctx, client)
	failedInPlainText := answer.err != nil && s.prober.TLS == nil
	if failedInPlainText && s.prober.requiresTLS(ctx, s.cluster.findMember(name)) {
		answer.err = errNoKey
	}
	return answer
}

// readMemberStatus requests the linearizable member list and then the member's status. The order matters: a removed member fails
// the first request, whereas etcd panics if it is asked for the status of a removed member that has not stopped yet. A learner
// cannot serve the member list, and is only asked for its status.
func (s *session) readMemberStatus(ctx context.Context, client *clientv3.Client) memberStatus {
	ctx, cancel := context.WithTimeout(ctx, s.prober.requestTimeout())
	defer cancel()

	list, err := client.MemberList(ctx)
	refusedAsLearner := errors.Is(err, rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner))
	if err != nil && !refusedAsLearner {
		return memberStatus{err: err}
	}

	// The client's own Status would open another connection.
	maintenance := etcdserverpb.NewMaintenanceClient(client.ActiveConnection())
	status, err := maintenance.Status(ctx, &etcdserverpb.StatusRequest{})
	if err != nil {
		return memberStatus{err: err}
	}

	answer := memberStatus{
		id:       status.Header.GetMemberId(),
		cluster:  status.Header.GetClusterId(),
		leader:   status.Leader,
		learner:  status.IsLearner,
		index:    status.RaftIndex,
		applied:  status.RaftAppliedIndex,
		version:  status.Version,
		size:     Size{File: status.DbSize, InUse: status.DbSizeInUse, Quota: status.DbSizeQuota},
		revision: status.Header.GetRevision(),
	}
	if answer.learner || refusedAsLearner {
		answer.learner = true // it may have been promoted between the two requests; the next round shows that
		return answer
	}

	for _, m := range list.Members {
		answer.members = append(answer.members, memberEntry{
			id:      m.GetID(),
			name:    m.GetName(),
			peer:    cmp.Or(m.GetPeerURLs()...),
			learner: m.GetIsLearner(),
		})
	}
	slices.SortFunc(answer.members, func(x, y memberEntry) int { return cmp.Compare(x.id, y.id) })
	return answer
}

// readAlarms lists the alarms from the first voter that answers. The request goes through raft, so an answer also proves that a
// majority can commit. Asking the other members would add nothing.
func (s *session) readAlarms(ctx context.Context, answers round) alarms {
	lastErr := errors.New("no voting member has answered")
	for _, name := range s.reachedMembers() {
		isAnsweringVoter := answers[name].err == nil && !answers[name].learner
		if !isAnsweringVoter {
			continue
		}

		raised, err := s.listAlarms(ctx, s.clients[name])
		if err == nil {
			return raised
		}
		lastErr = fmt.Errorf("member %s did not list the alarms: %w", name, err)
	}
	return alarms{err: lastErr}
}

func (s *session) listAlarms(ctx context.Context, client *clientv3.Client) (alarms, error) {
	ctx, cancel := context.WithTimeout(ctx, s.prober.requestTimeout())
	defer cancel()

	response, err := client.AlarmList(ctx)
	if err != nil {
		return alarms{}, err
	}

	raised := alarms{byMember: map[uint64]string{}}
	for _, alarm := range response.Alarms {
		switch alarm.GetAlarm() {
		case etcdserverpb.AlarmType_NONE:
			continue
		case etcdserverpb.AlarmType_NOSPACE:
			raised.noSpace = append(raised.noSpace, alarm.GetMemberID())
		default:
			raised.byMember[alarm.GetMemberID()] = alarm.GetAlarm().String()
		}
	}
	return raised, nil
}
