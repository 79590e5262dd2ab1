package demo

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
)

const (
	probeInterval = 100 * time.Millisecond
	// probeTimeout allows for a slow response on a busy host.
	probeTimeout = 3 * time.Second
	// maxFinalProbes is how many times the final check probes before it reports a missing member.
	maxFinalProbes = 5
)

// watcher repeatedly probes every member of one etcd cluster, and records the lowest number that were healthy at the same time.
type watcher struct {
	name      string
	endpoints []string
	client    *clientv3.Client
	dial      func(ctx context.Context, network, address string) (net.Conn, error)

	mu            sync.Mutex
	sawAllHealthy bool // minHealthy counts only from the time when all members were healthy
	minHealthy    int
}

// A probeResult counts the members by their response to one probe. A member that times out is unknown: neither healthy nor
// missing.
type probeResult struct{ healthy, unknown int }

// mayBeHealthy returns the number of members that are not known to be missing.
func (p probeResult) mayBeHealthy() int { return p.healthy + p.unknown }

// run watches until ctx ends.
func (w *watcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		p := w.probeMembers(ctx)
		if 2*p.mayBeHealthy() <= len(w.endpoints) {
			// The probes are not simultaneous, so one member may have recovered just before the next one stopped. Probe again: a
			// real loss of quorum is still there a moment later.
			if again := w.probeMembers(ctx); again.mayBeHealthy() > p.mayBeHealthy() {
				p = again
			}
		}
		if ctx.Err() == nil {
			w.record(p)
		}
		sleep(ctx, probeInterval)
	}
}

func (w *watcher) probeMembers(ctx context.Context) (p probeResult) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, endpoint := range w.endpoints {
		all.Go(func() {
			healthy := w.isHealthy(ctx, endpoint)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case healthy:
				p.healthy++
			case hasExpired(ctx):
				p.unknown++
			}
		})
	}
	all.Wait()
	return p
}

// hasExpired reports whether the deadline of ctx has been reached. ctx.Err may still be nil, because a connection's own deadline
// can fire before the context's timer.
func hasExpired(ctx context.Context) bool {
	deadline, _ := ctx.Deadline()
	return !time.Now().Before(deadline)
}

// isHealthy reports whether the member is a voter and has no alarms. A member that has no leader during an election is healthy.
func (w *watcher) isHealthy(ctx context.Context, endpoint string) bool {
	// Dial first, because a connection to a stopped member is refused immediately. The etcd client would retry until the member's
	// replacement responds.
	conn, err := w.dial(ctx, "tcp", strings.TrimPrefix(endpoint, "http://"))
	if err != nil {
		return false
	}
	_ = conn.Close()
	status, err := w.client.Status(ctx, endpoint)
	return err == nil && !status.IsLearner && !slices.ContainsFunc(status.Errors, isAlarm)
}

func isAlarm(text string) bool { return text != etcderrors.ErrNoLeader.Error() }

func (w *watcher) record(p probeResult) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.sawAllHealthy {
		w.sawAllHealthy = p.healthy == len(w.endpoints)
		w.minHealthy = p.healthy
		return
	}
	w.minHealthy = min(w.minHealthy, p.mayBeHealthy())
}

// summary probes the members again and returns the result. It retries while any member is unknown.
func (w *watcher) summary(ctx context.Context) EtcdSummary {
	p := w.probeMembers(ctx)
	for try := 1; try < maxFinalProbes && p.unknown > 0; try++ {
		p = w.probeMembers(ctx)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return EtcdSummary{Name: w.name, Members: len(w.endpoints), Healthy: p.healthy, SmallestHealthy: w.minHealthy}
}
