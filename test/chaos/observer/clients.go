package observer

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// registers is small, so that the operations of different clients conflict.
	registers = 3
	// attemptTimeout limits one attempt. An operation that times out has an unknown outcome.
	attemptTimeout = time.Second
	// opInterval is in simulated time. It is long, to leave the CPU to the members. It is still short enough that a write
	// happens whenever a member is removed, and during every election.
	opInterval = 20 * time.Second
	// linearizabilityTimeout limits the search for a valid order of all operations.
	linearizabilityTimeout = 30 * time.Second
)

// operation is a client's read or write of a register.
type operation struct {
	register string
	write    bool
	value    string // the value to write
}

// model is a set of registers. A read returns the last value written.
var model = porcupine.Model{
	Partition: byRegister,
	Init:      func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		if in := input.(operation); in.write {
			return true, in.value
		}
		return output == state, state
	},
}

func byRegister(history []porcupine.Operation) [][]porcupine.Operation {
	parts := map[string][]porcupine.Operation{}
	for _, o := range history {
		name := o.Input.(operation).register
		parts[name] = append(parts[name], o)
	}
	return slices.Collect(maps.Values(parts))
}

// history records the operations of all clients of one etcd cluster, and their results.
type history struct {
	began  time.Time
	prefix string
	wait   func(context.Context, time.Duration)

	mu      sync.Mutex
	done    []porcupine.Operation
	unknown int // writes with an unknown outcome
}

// runClient reads and writes registers until ctx is done. Each value is unique, so that a read identifies the write that it
// saw.
func (h *history) runClient(ctx context.Context, kv clientv3.KV, id int, rng *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		in := operation{register: fmt.Sprintf("%sregister/%d", h.prefix, rng.IntN(registers)), write: rng.IntN(2) == 0, value: fmt.Sprintf("%d-%d", id, n)}
		h.do(ctx, kv, id, in)
		h.wait(ctx, opInterval)
	}
}

func (h *history) do(ctx context.Context, kv clientv3.KV, id int, in operation) {
	// Do not cancel an operation when the run ends, or its outcome would be unknown.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
	defer cancel()
	op := porcupine.Operation{ClientId: id, Input: in, Call: time.Since(h.began).Nanoseconds()}
	var err error
	if in.write {
		_, err = kv.Put(ctx, in.register, in.value)
	} else {
		op.Output, err = read(ctx, kv, in.register)
	}
	op.Return = time.Since(h.began).Nanoseconds()
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err != nil && !in.write:
		return // a failed read constrains nothing
	case err != nil:
		op.Return = math.MaxInt64 // it may take effect at any later time, or never
		h.unknown++
	}
	h.done = append(h.done, op)
}

func read(ctx context.Context, kv clientv3.KV, key string) (string, error) {
	got, err := kv.Get(ctx, key)
	if err != nil || len(got.Kvs) == 0 {
		return "", err
	}
	return string(got.Kvs[0].Value), nil
}

// checkLinearizable searches for an order of all operations in which each read sees the last write. illegal is true only if
// there is none, and not if the search times out.
func (h *history) checkLinearizable() (operations, unknown int, illegal bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.done), h.unknown, porcupine.CheckOperationsTimeout(model, h.done, linearizabilityTimeout) == porcupine.Illegal
}

// A Writer keeps writing one key after another to an etcd cluster, and remembers what was acknowledged.
type Writer struct {
	kv     clientv3.KV
	prefix string
	wait   func(context.Context, time.Duration)

	mu    sync.Mutex
	stall time.Duration
	acked []string
}

// Run writes until ctx ends.
func (w *Writer) Run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		key := fmt.Sprintf("%s%06d", w.prefix, n)
		began := time.Now()
		if w.write(ctx, key) {
			w.mu.Lock()
			w.acked, w.stall = append(w.acked, key), max(w.stall, time.Since(began))
			w.mu.Unlock()
		}
		w.wait(ctx, opInterval)
	}
}

// write retries until the write is acknowledged, as etcd clients do. The write is idempotent.
func (w *Writer) write(ctx context.Context, key string) (acknowledged bool) {
	for ctx.Err() == nil {
		attemptCtx, cancelAttempt := context.WithTimeout(ctx, attemptTimeout)
		_, err := w.kv.Put(attemptCtx, key, key)
		cancelAttempt()
		if err == nil {
			return true
		}
	}
	return false
}

// Audit reads all keys back. It returns the number of acknowledged writes, and how many of those are missing.
func (w *Writer) Audit(ctx context.Context) (acknowledged, lost int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	found := map[string]bool{}
	for {
		attemptCtx, cancelAttempt := context.WithTimeout(ctx, 5*attemptTimeout)
		all, err := w.kv.Get(attemptCtx, w.prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		cancelAttempt()
		if err == nil {
			for _, kv := range all.Kvs {
				found[string(kv.Key)] = true
			}
			break
		}
		if ctx.Err() != nil {
			return 0, 0, fmt.Errorf("read the writes back: %w", err)
		}
	}
	for _, key := range w.acked {
		if !found[key] {
			lost++
		}
	}
	return len(w.acked), lost, nil
}

const auditTimeout = time.Minute

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
