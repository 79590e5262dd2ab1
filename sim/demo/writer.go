package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// writeInterval allows about twenty writes per second.
	writeInterval = 50 * time.Millisecond
	// writeTimeout is how long a write is retried, as any etcd client would, before it counts as failed.
	writeTimeout = 15 * time.Second
	// attemptTimeout limits one attempt, so that a dead member does not stall a write for long.
	attemptTimeout = 2 * time.Second
)

// writer writes one key after another to an etcd cluster, and records the acknowledged keys.
type writer struct {
	client *clientv3.Client

	mu           sync.Mutex
	attempted    int
	failed       int
	longestStall time.Duration
	acked        []string
}

// run writes until ctx ends.
func (w *writer) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		key := fmt.Sprintf("demo/%06d", n)
		began := time.Now()
		err := w.write(ctx, key)
		if ctx.Err() != nil {
			return // the demo has ended, so this is not a failed write
		}
		w.record(key, time.Since(began), err)
		sleep(ctx, writeInterval)
	}
}

// write retries until the write is acknowledged or times out. The write is idempotent.
func (w *writer) write(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for {
		attemptCtx, cancelAttempt := context.WithTimeout(ctx, attemptTimeout)
		_, err := w.client.Put(attemptCtx, key, key)
		cancelAttempt()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

func (w *writer) record(key string, took time.Duration, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attempted++
	w.longestStall = max(w.longestStall, took)
	if err != nil {
		w.failed++
		return
	}
	w.acked = append(w.acked, key)
}

// verifyWrites reads all keys, and counts the acknowledged writes that are missing.
func (w *writer) verifyWrites(ctx context.Context) (WriteSummary, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all, err := w.client.Get(ctx, "demo/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return WriteSummary{}, fmt.Errorf("read the writes back: %w", err)
	}
	found := map[string]bool{}
	for _, kv := range all.Kvs {
		found[string(kv.Key)] = true
	}
	lost := 0
	for _, key := range w.acked {
		if !found[key] {
			lost++
		}
	}
	return WriteSummary{Attempted: w.attempted, Failed: w.failed, Lost: lost, LongestStall: w.longestStall.Round(time.Millisecond).Seconds()}, nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
