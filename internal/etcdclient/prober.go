// Package etcdclient probes the health of etcd members, and performs leadership transfers and maintenance.
//
// Start with [Prober.Observe]. It probes every member twice, with a short pause. buildReport, a pure function, turns the
// responses into the input of apply/quorum. [Prober.TransferLeadership] moves leadership away from a member whose
// instance is about to be terminated. This package never changes the membership: etcd-manager does.
//
// A member is healthy only if all of this holds in both rounds:
//
//   - It answers.
//   - It is in the member list that a majority of the voters agrees on, and follows the same leader.
//   - It has no alarm except NOSPACE, which concerns the whole cluster.
//   - It keeps up with the raft log.
//
// A member without an instance is unhealthy. Any other member that fails these checks is unhealthy if a majority works without
// it. Without such a majority its health is unknown, because Quorate itself may be cut off.
//
// A member is identified by its cluster ID and member ID, not by its address. reach.go connects to members, and maintenance.go
// compacts, defragments and disarms alarms.
package etcdclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"math"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// Prober is a client for etcd members. The zero value connects directly, uses no TLS, and is read-only.
type Prober struct {
	// Forward opens a port-forward to an instance through the Kubernetes API. It is tried before a direct connection. It is nil
	// without access to Kubernetes.
	Forward func(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error)
	// Dial connects to a member's address; nil means net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// TLS has the client certificate and the trusted CAs; nil means plain text.
	TLS *tls.Config
	// Guard is called before every call that changes something, to check that this process may still change the cluster. Its
	// error stops the call. A nil Guard refuses all such calls, so that an observing prober changes nothing by mistake.
	Guard Guard
	// ProbeInterval is the time between the two rounds of probes. 0 means one second, etcd's default election timeout, so that the
	// second round notices a leader that was lost during the first.
	ProbeInterval time.Duration
	// Timeout bounds each request; 0 means two seconds. Requests are not retried.
	Timeout time.Duration

	// protocol is the ALPN protocol; empty means "h2", for gRPC.
	protocol string
}

// Observe probes all members of all clusters concurrently, and returns one report per cluster in the given order. Errors are
// recorded in the reports. When ctx ends, every member that has not answered is unknown.
func (p Prober) Observe(ctx context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	reports := make([]etcdstatus.Report, len(clusters))
	var wg sync.WaitGroup
	for i, cluster := range clusters {
		wg.Go(func() {
			report, panicErr := p.observeCluster(ctx, cluster)
			if panicErr != nil {
				report = reportAfterPanic(cluster, panicErr)
			}
			reports[i] = report
		})
	}
	wg.Wait()
	return reports
}

// reportAfterPanic returns a report as if no member had answered, with the panic as the reason for each.
func reportAfterPanic(cluster etcdstatus.Cluster, panicErr error) etcdstatus.Report {
	report := buildReport(cluster, nil, nil, alarms{})
	for name := range report.Reasons {
		report.Reasons[name] = panicErr.Error()
	}
	return report
}

// observeCluster runs both rounds of probes for one cluster. It only returns an error if it recovered from a panic.
func (p Prober) observeCluster(ctx context.Context, cluster etcdstatus.Cluster) (_ etcdstatus.Report, panicErr error) {
	defer condition.Recover(&panicErr)

	s := p.connect(ctx, cluster)
	defer s.close()

	first := s.probeAll(ctx)

	// The pause starts first, so that the time for reading the quotas counts towards it.
	pause := time.After(cmp.Or(p.ProbeInterval, time.Second))
	quotas := s.scrapeQuotas(ctx, first)
	select {
	case <-pause:
	case <-ctx.Done():
	}

	second := s.probeAll(ctx)
	for name, answer := range second {
		answer.size.Quota = cmp.Or(answer.size.Quota, quotas[name])
		if answer.size.Quota < 0 { // a negative quota turns the limit off
			answer.size.Quota = math.MaxInt64
		}
		second[name] = answer
	}

	raised := s.readAlarms(ctx, second)
	return buildReport(cluster, first, second, raised), nil
}
