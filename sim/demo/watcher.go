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
	watchPause = 100 * time.Millisecond
	// askLimit is how late a member may answer on a busy computer.
	askLimit = 3 * time.Second
	// lastProbes is how often the last check asks before it reports a missing member.
	lastProbes = 5
)

// watcher asks every member of one etcd cluster over and over, and remembers the
// fewest that were healthy at once.
type watcher struct {
	name      string
	endpoints []string
	client    *clientv3.Client
	dial      func(ctx context.Context, network, address string) (net.Conn, error)

	mu       sync.Mutex
	complete bool // all were healthy once: from then on it counts
	smallest int
}

// A probe counts the members of one round by their answers. One that does not answer in time is neither healthy nor missing.
type probe struct{ healthy, unknown int }

// mayBeHealthy is the number of members that are not known to be missing.
func (p probe) mayBeHealthy() int { return p.healthy + p.unknown }

// run watches until ctx ends.
func (w *watcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		p := w.probeMembers(ctx)
		if 2*p.mayBeHealthy() <= len(w.endpoints) {
			// Members are asked side by side, and one may have recovered when the next one went. A majority that is
			// lost is still lost a moment later.
			if again := w.probeMembers(ctx); again.mayBeHealthy() > p.mayBeHealthy() {
				p = again
			}
		}
		if ctx.Err() == nil {
			w.record(p)
		}
		pause(ctx, watchPause)
	}
}

func (w *watcher) probeMembers(ctx context.Context) (p probe) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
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

// hasExpired does not wait for the timer of ctx: a connection's own deadline can fire first.
func hasExpired(ctx context.Context) bool {
	deadline, _ := ctx.Deadline()
	return !time.Now().Before(deadline)
}

// isHealthy reports whether the member votes and raises no alarm. During an election it knows no leader for a moment,
// which is no fault of its own.
func (w *watcher) isHealthy(ctx context.Context, endpoint string) bool {
	// The kernel refuses a connection to an absent member at once. The client would retry until its successor answers.
	conn, err := w.dial(ctx, "tcp", strings.TrimPrefix(endpoint, "http://"))
	if err != nil {
		return false
	}
	_ = conn.Close()
	status, err := w.client.Status(ctx, endpoint)
	return err == nil && !status.IsLearner && !slices.ContainsFunc(status.Errors, isAlarm)
}

func isAlarm(text string) bool { return text != etcderrors.ErrNoLeader.Error() }

func (w *watcher) record(p probe) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.complete {
		w.complete = p.healthy == len(w.endpoints)
		w.smallest = p.healthy
		return
	}
	w.smallest = min(w.smallest, p.mayBeHealthy())
}

// summary counts the members again, and repeats a probe that leaves any of them unknown.
func (w *watcher) summary(ctx context.Context) EtcdSummary {
	p := w.probeMembers(ctx)
	for try := 1; try < lastProbes && p.unknown > 0; try++ {
		p = w.probeMembers(ctx)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return EtcdSummary{Name: w.name, Members: len(w.endpoints), Healthy: p.healthy, SmallestHealthy: w.smallest}
}
