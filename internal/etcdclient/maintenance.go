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
func (r Report) WorstSize() (worst Size) {
	for _, s := range r.Sizes {
		worst = Size{
			File:  max(worst.File, s.File),
			InUse: max(worst.InUse, s.InUse),
			Quota: min(cmp.Or(worst.Quota, s.Limit()), s.Limit()),
		}
	}
	return worst
}

// maintenanceTimeout bounds a compaction or a defragmentation. Both read the whole database, which can have 8 GiB.
const maintenanceTimeout = 5 * time.Minute

// commitsUntilFree is an upper bound for the commits after which a member's status counts compacted pages as free. bbolt keeps
// them for older read transactions, and updates its statistics one commit later. Under NOSPACE nothing else commits.
const commitsUntilFree = 6

// Compact drops the history before a revision, and returns when every member has finished. compacted is false if
// that history was gone already.
func (p Prober) Compact(ctx context.Context, c Cluster, revision int64) (compacted bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, maintenanceTimeout)
	defer cancel()

	s := p.connect(ctx, c)
	defer s.close()
	for name, err := range s.connectErrors {
		return false, fmt.Errorf("member %s: %w", name, err)
	}

	// A physical compaction waits only on the member that gets the request, and commits there even if there is nothing to
	// compact.
	for _, name := range slices.Repeat(slices.Sorted(maps.Keys(s.clients)), commitsUntilFree) {
		_, err := s.clients[name].Compact(ctx, revision, clientv3.WithCompactPhysical())
		if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
			return compacted, fmt.Errorf("member %s: %s", name, trimGRPCError(err))
		}
		compacted = compacted || err == nil
	}
	return compacted, nil
}

// Defragment rewrites the database of one member, which serves no requests meanwhile. The member continues even if ctx ends.
func (p Prober) Defragment(ctx context.Context, c Cluster, member string) error {
	ctx, cancel := context.WithTimeout(ctx, maintenanceTimeout)
	defer cancel()

	c.Members = []Member{c.findMember(member)}
	s := p.connect(ctx, c)
	defer s.close()
	client, reached := s.clients[member]
	if !reached {
		return cmp.Or(s.connectErrors[member], errors.New("it has no running instance"))
	}

	// The client's own Defragment would open another connection.
	if _, err := etcdserverpb.NewMaintenanceClient(client.ActiveConnection()).Defragment(ctx, &etcdserverpb.DefragmentRequest{}); err != nil {
		return errors.New(trimGRPCError(err))
	}
	return nil
}

// Disarm clears the NOSPACE alarms of those member ids, and no other alarm.
func (p Prober) Disarm(ctx context.Context, c Cluster, ids []uint64) error {
	s := p.connect(ctx, c)
	defer s.close()

	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(ids)+1)*p.requestTimeout())
	defer cancel()

	lastErr := errors.New("no member can be reached")
	for _, name := range slices.Sorted(maps.Keys(s.clients)) {
		if lastErr = disarmNoSpace(ctx, s.clients[name], ids); lastErr == nil {
			break
		}
	}
	return lastErr
}

func disarmNoSpace(ctx context.Context, c *clientv3.Client, ids []uint64) error {
	for _, id := range ids {
		if _, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE}); err != nil {
			return errors.New(trimGRPCError(err))
		}
	}
	return nil
}

// HasDirectRoute reports whether a member can be reached without the Kubernetes API.
func (p Prober) HasDirectRoute(ctx context.Context, c Cluster) bool {
	p.Forward = nil
	s := p.connect(ctx, c)
	defer s.close()
	return len(s.clients) > 0
}

// scrapeQuotas reads the quota from the metrics of each member whose status lacks it, as it does before etcd 3.6. The result is
// by member name, and is 0 if the metrics cannot be read.
func (s *session) scrapeQuotas(ctx context.Context, r round) map[string]int64 {
	var mu sync.Mutex
	var wg sync.WaitGroup
	found := map[string]int64{}
	for name, a := range r {
		if a.err == nil && a.size.Quota == 0 {
			wg.Go(func() {
				quota := s.prober.scrapeQuota(ctx, s.cluster, s.cluster.findMember(name))
				mu.Lock()
				defer mu.Unlock()
				found[name] = quota
			})
		}
	}
	wg.Wait()
	return found
}

// scrapeQuota reads the quota from the metrics that a member serves at its client port.
func (p Prober) scrapeQuota(ctx context.Context, c Cluster, m Member) int64 {
	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()

	p.protocol = "http/1.1"
	conn, err := p.dialMember(ctx, c, m)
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
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.Address.String()+"/metrics", nil)
	if err != nil {
		return 0
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()

	for lines := bufio.NewScanner(io.LimitReader(response.Body, 8<<20)); lines.Scan(); {
		if value, found := strings.CutPrefix(lines.Text(), "etcd_server_quota_backend_bytes "); found {
			quota, _ := strconv.ParseFloat(value, 64)
			return int64(quota)
		}
	}
	return 0
}
