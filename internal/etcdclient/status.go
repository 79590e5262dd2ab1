package etcdclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// errNoLeader is the error of a member that runs, but could not serve the probe because it has no leader.
var errNoLeader = errors.New("it has no leader")

// memberStatus is what one member reported about itself and its cluster in one probe.
type memberStatus struct {
	err      error // set if it did not answer
	id       uint64
	cluster  uint64
	leader   uint64
	learner  bool
	index    uint64 // last log entry known to be committed
	applied  uint64 // last log entry applied
	size     etcdstatus.Size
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

// isLeaderless reports whether some member has answered, and none of those has a leader.
func (r round) isLeaderless() bool {
	answered := false
	for _, answer := range r {
		if answer.err != nil && !errors.Is(answer.err, errNoLeader) {
			continue
		}
		if answer.leader != 0 {
			return false
		}
		answered = true
	}
	return answered
}

// namesLeader reports whether some member has answered that it has a leader.
func (r round) namesLeader() bool {
	for _, answer := range r {
		if answer.err == nil && answer.leader != 0 {
			return true
		}
	}
	return false
}

func findStatusByID(answers round, id uint64) (memberStatus, bool) {
	for _, answer := range answers {
		if answer.err == nil && answer.id == id {
			return answer, true
		}
	}
	return memberStatus{}, false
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
	if failedInPlainText && s.prober.requiresTLS(ctx, findMember(s.cluster, name)) {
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

	// Without a leader the linearizable request only times out, as if the member were down. It is still made, because an
	// election may end in time.
	hadLostLeader := hasLostLeader(ctx, client)
	list, err := client.MemberList(ctx)
	if err != nil && hadLostLeader {
		return memberStatus{err: errNoLeader}
	}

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
		size:     etcdstatus.Size{File: status.DbSize, InUse: status.DbSizeInUse, Quota: status.DbSizeQuota},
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

// hasLostLeader reports whether a member says that it has no leader. That does not count while a voter has been added and has yet
// to start, because a cluster that grows from one member has no leader in that time.
func hasLostLeader(ctx context.Context, client *clientv3.Client) bool {
	// The client's own MemberList would retry the refusal.
	cluster := etcdserverpb.NewClusterClient(client.ActiveConnection())
	_, err := cluster.MemberList(clientv3.WithRequireLeader(ctx), &etcdserverpb.MemberListRequest{})
	if !errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader) {
		return false
	}

	list, err := cluster.MemberList(ctx, &etcdserverpb.MemberListRequest{})
	if err != nil {
		return false
	}
	isAwaitedVoter := func(m *etcdserverpb.Member) bool { return m.GetName() == "" && !m.GetIsLearner() }
	return !slices.ContainsFunc(list.Members, isAwaitedVoter)
}

// normalizeNames replaces the names in all member lists with those of the manifest. A member that has not started has no name,
// and is matched by its peer URL.
func (r round) normalizeNames(cluster etcdstatus.Cluster) {
	for _, answer := range r {
		for i := range answer.members {
			entry := &answer.members[i]
			if entry.name == "" {
				entry.name = nameByPeerURL(cluster, entry.peer)
			} else {
				entry.name = manifestName(cluster, entry.name)
			}
		}
	}
}

// nameByPeerURL returns the name of the desired member with the given peer URL, or "".
func nameByPeerURL(c etcdstatus.Cluster, peerURL string) string {
	parsed, err := url.Parse(peerURL)
	if err != nil {
		return ""
	}
	if parsed.Host == "" {
		return "" // it would match a member without a peer address
	}

	for _, member := range c.Members {
		if strings.EqualFold(member.Peer, parsed.Host) {
			return member.Name
		}
	}
	return ""
}

// displayName returns the member's name, or its hexadecimal ID if it has none.
func (e memberEntry) displayName() string {
	if e.name == "" {
		return fmt.Sprintf("%x", e.id)
	}
	return e.name
}

// findMember returns the member with the given name, which must exist.
func findMember(c etcdstatus.Cluster, name string) etcdstatus.Member {
	i := slices.IndexFunc(c.Members, func(m etcdstatus.Member) bool { return m.Name == name })
	return c.Members[i]
}

// manifestName returns the manifest's name for a name in etcd's member list. An unknown name is returned unchanged.
func manifestName(c etcdstatus.Cluster, listed string) string {
	for _, m := range c.Members {
		if listed == etcdstatus.ManagerName(c.Name, m.Name) {
			return m.Name
		}
	}
	return listed
}

// scrapeQuotas reads the quota from the metrics of each member whose status lacks it, as it does before etcd 3.6. The result is
// by member name, and is 0 if the metrics cannot be read.
func (s *session) scrapeQuotas(ctx context.Context, answers round) map[string]int64 {
	var mu sync.Mutex
	var wg sync.WaitGroup
	quotas := map[string]int64{}
	for name, answer := range answers {
		lacksQuota := answer.err == nil && answer.size.Quota == 0
		if !lacksQuota {
			continue
		}

		wg.Go(func() {
			quota := s.prober.scrapeQuota(ctx, s.cluster, findMember(s.cluster, name))

			mu.Lock()
			defer mu.Unlock()
			quotas[name] = quota
		})
	}
	wg.Wait()
	return quotas
}

// scrapeQuota reads the quota from the metrics that a member serves at its client port. It returns 0, for unknown, if that
// fails. The cause is dropped, because metrics have no bearing on health, and the probes report a member that cannot be reached.
func (p Prober) scrapeQuota(ctx context.Context, cluster etcdstatus.Cluster, member etcdstatus.Member) int64 {
	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()

	p.protocol = "http/1.1"
	conn, err := p.dialMember(ctx, cluster, member)
	if err != nil {
		return 0
	}
	defer conn.Close()

	dial := singleUseDialer(conn)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
	}

	// The scheme is http, because the connection has its TLS already.
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+member.Address.String()+"/metrics", nil)
	if err != nil {
		return 0
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()

	return parseQuota(io.LimitReader(response.Body, maxMetricsBytes))
}

// maxMetricsBytes bounds how much of a member's metrics is read.
const maxMetricsBytes = 8 << 20

// parseQuota returns the quota in a member's metrics, or 0 if they have none.
func parseQuota(metrics io.Reader) int64 {
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		if value, found := strings.CutPrefix(lines.Text(), "etcd_server_quota_backend_bytes "); found {
			quota, _ := strconv.ParseFloat(value, 64) // 0 unless it is a number
			return int64(quota)
		}
	}
	return 0
}
