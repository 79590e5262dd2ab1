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

// run watches until ctx ends.
func (w *watcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		healthy := w.ask(ctx)
		if 2*healthy <= len(w.endpoints) {
			// Members are asked side by side, and one may have recovered when the next one went. A majority that is
			// lost is still lost a moment later.
			healthy = max(healthy, w.ask(ctx))
		}
		if ctx.Err() == nil {
			w.note(healthy)
		}
		pause(ctx, watchPause)
	}
}

// ask counts the voters that answer and raise no alarm. During an election they know no leader for a moment, and none of
// them is missing; what that costs the client's writes tell.
func (w *watcher) ask(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	answers := make([]bool, len(w.endpoints))
	var all sync.WaitGroup
	for i, endpoint := range w.endpoints {
		all.Go(func() {
			if !w.there(ctx, endpoint) {
				return // the client would ask until its successor answers
			}
			status, err := w.client.Status(ctx, endpoint)
			answers[i] = err == nil && !status.IsLearner && !slices.ContainsFunc(status.Errors, alarm)
		})
	}
	all.Wait()
	healthy := 0
	for _, ok := range answers {
		if ok {
			healthy++
		}
	}
	return healthy
}

// there has no limit of its own: the kernel refuses a connection to an absent member at once, and the TLS handshake of a
// busy member is as slow as its answers.
func (w *watcher) there(ctx context.Context, endpoint string) bool {
	conn, err := w.dial(ctx, "tcp", strings.TrimPrefix(endpoint, "http://"))
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

func alarm(text string) bool { return text != etcderrors.ErrNoLeader.Error() }

func (w *watcher) note(healthy int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.complete {
		w.complete = healthy == len(w.endpoints)
		w.smallest = healthy
		return
	}
	w.smallest = min(w.smallest, healthy)
}

// summary counts the members again. On a busy computer a healthy member can miss one probe, so one probe does not decide.
func (w *watcher) summary(ctx context.Context) EtcdSummary {
	healthy := 0
	for try := 0; try < lastProbes && healthy < len(w.endpoints); try++ {
		healthy = w.ask(ctx)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return EtcdSummary{Name: w.name, Members: len(w.endpoints), Healthy: healthy, SmallestHealthy: w.smallest}
}
