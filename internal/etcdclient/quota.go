package etcdclient

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/etcdstatus"
)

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
