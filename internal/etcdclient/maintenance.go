package etcdclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// DefaultQuota is etcd's default for ETCD_QUOTA_BACKEND_BYTES.
const DefaultQuota = 2 << 30

// Shares of the quota, in percent.
const (
	// WarnPercent is where Quorate warns. The alert QuorateEtcdNearQuota has the same number.
	WarnPercent = 80
	// FullPercent is where a database counts as full: etcd would raise NOSPACE again at once.
	FullPercent = 95
)

// Limit is the member's quota in bytes, or [DefaultQuota] if that is unknown.
func (s Size) Limit() int64 { return cmp.Or(s.Quota, DefaultQuota) }

// Free is how many bytes a defragmentation would free.
func (s Size) Free() int64 { return max(0, s.File-s.InUse) }

// Percent returns bytes as a percentage of the member's quota.
func (s Size) Percent(bytes int64) float64 { return 100 * float64(bytes) / float64(s.Limit()) }

// WorstSize combines the worst values of the members that answered: the largest sizes and the smallest quota. One member
// that reaches its quota makes all of them reject writes.
func (r Report) WorstSize() Size {
	var worst Size
	for _, size := range r.Sizes {
		worst.File = max(worst.File, size.File)
		worst.InUse = max(worst.InUse, size.InUse)
		if worst.Quota == 0 || size.Limit() < worst.Quota {
			worst.Quota = size.Limit()
		}
	}
	return worst
}

// maintenanceTimeout bounds a compaction or a defragmentation. Both read the whole database, which can have 8 GiB.
const maintenanceTimeout = 5 * time.Minute

// commitsUntilFree is an upper bound for the commits after which a member's status counts compacted pages as free. bbolt keeps
// them for older read transactions, and updates its statistics one commit later. Under NOSPACE nothing else commits.
const commitsUntilFree = 6

// The errors of Compact, Defragment and Disarm do not repeat their arguments: the caller's message starts with the operation, the
// etcd cluster and, for Defragment, the member.

// Compact drops the history before a revision, and returns when every member has finished. compacted is false if
// that history was gone already.
func (p Prober) Compact(ctx context.Context, cluster Cluster, revision int64) (compacted bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, maintenanceTimeout)
	defer cancel()

	s := p.connect(ctx, cluster)
	defer s.close()

	if len(s.connectErrors) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(s.connectErrors)))
		return false, fmt.Errorf("connect to member %s: %w", name, s.connectErrors[name])
	}

	// A physical compaction waits only on the member that gets the request, and commits there even if there is nothing to
	// compact.
	for range commitsUntilFree {
		for _, name := range s.reachedMembers() {
			_, err := s.clients[name].Compact(ctx, revision, clientv3.WithCompactPhysical())
			if errors.Is(err, rpctypes.ErrCompacted) {
				continue
			}
			if err != nil {
				return false, fmt.Errorf("member %s: %s", name, trimGRPCError(err))
			}
			compacted = true
		}
	}
	return compacted, nil
}

// Defragment rewrites the database of one member, which serves no requests meanwhile. The member continues even if ctx ends.
func (p Prober) Defragment(ctx context.Context, cluster Cluster, member string) error {
	ctx, cancel := context.WithTimeout(ctx, maintenanceTimeout)
	defer cancel()

	cluster.Members = []Member{cluster.findMember(member)}
	s := p.connect(ctx, cluster)
	defer s.close()

	if err := s.connectErrors[member]; err != nil {
		return err
	}
	client, reached := s.clients[member]
	if !reached {
		return errors.New("it has no running instance")
	}

	// The client's own Defragment would open another connection.
	maintenance := etcdserverpb.NewMaintenanceClient(client.ActiveConnection())
	if _, err := maintenance.Defragment(ctx, &etcdserverpb.DefragmentRequest{}); err != nil {
		return errors.New(trimGRPCError(err))
	}
	return nil
}

// Disarm clears the NOSPACE alarms of those member ids, and no other alarm.
func (p Prober) Disarm(ctx context.Context, cluster Cluster, ids []uint64) error {
	s := p.connect(ctx, cluster)
	defer s.close()

	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(ids)+1)*p.requestTimeout())
	defer cancel()

	// An alarm belongs to the whole cluster, so one member that answers is enough.
	lastErr := errNoMemberReachable
	for _, name := range s.reachedMembers() {
		err := disarmNoSpace(ctx, s.clients[name], ids)
		if err == nil {
			return nil
		}
		lastErr = fmt.Errorf("member %s: %w", name, err)
	}
	return lastErr
}

func disarmNoSpace(ctx context.Context, client *clientv3.Client, ids []uint64) error {
	for _, id := range ids {
		alarm := &clientv3.AlarmMember{MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE}
		if _, err := client.AlarmDisarm(ctx, alarm); err != nil {
			return errors.New(trimGRPCError(err))
		}
	}
	return nil
}

// HasDirectRoute reports whether a member can be reached without the Kubernetes API.
func (p Prober) HasDirectRoute(ctx context.Context, cluster Cluster) bool {
	p.Forward = nil
	s := p.connect(ctx, cluster)
	defer s.close()
	return len(s.clients) > 0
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
			quota := s.prober.scrapeQuota(ctx, s.cluster, s.cluster.findMember(name))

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
func (p Prober) scrapeQuota(ctx context.Context, cluster Cluster, member Member) int64 {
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
