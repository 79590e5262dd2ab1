package node

import (
	"context"
	"sync"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/topology"
)

// A Recorder lets steps that run in parallel use the rollout's state, and saves its record after each change.
type Recorder struct {
	mu    sync.Mutex
	state *rollout.State
	save  func(context.Context, rollout.Record) error
}

// NewRecorder returns a Recorder. It makes no API call.
func NewRecorder(state *rollout.State, save func(context.Context, rollout.Record) error) *Recorder {
	return &Recorder{state: state, save: save}
}

// Ask returns the result of a function that does not change the state's record.
func Ask[T any](r *Recorder, question func(*rollout.State) T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return question(r.state)
}

func askEvictions[T any](r *Recorder, question func(*rollout.Evictions) T) T {
	return Ask(r, func(s *rollout.State) T { return question(s.Evictions) })
}

// Update changes the state, and saves its record. If that fails it returns a [*condition.WaitError], and no further
// replacement begins in this reconcile.
func (r *Recorder) Update(ctx context.Context, change func(*rollout.State)) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.state.IsTracking() {
		change(r.state)
		if err := r.save(ctx, *r.state.Record); err != nil {
			r.state = rollout.Unrecorded(err)
		}
	}
	return condition.WaitIdle(r.state.StoreFailure)
}

// stage changes the state without saving its record, so that a batch of nodes needs one write. Call flush before acting on it.
func (r *Recorder) stage(change func(*rollout.State)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.state.IsTracking() {
		change(r.state)
	}
}

// flush saves what was staged, as Update does.
func (r *Recorder) flush(ctx context.Context) error { return r.Update(ctx, func(*rollout.State) {}) }

// awaitRemoval is like Update for a method that returns a condition to wait for.
func (r *Recorder) awaitRemoval(ctx context.Context, method func(*rollout.Removals) condition.Condition) error {
	var wait condition.Condition
	if err := r.Update(ctx, func(s *rollout.State) { wait = method(s.Removals) }); err != nil {
		return err
	}
	return condition.WaitIdle(wait)
}

// explainKept returns why the drain of an instance keeps some of its pods, or the zero condition.
func (r *Recorder) explainKept(instance string, progress kubeclient.Progress) condition.Condition {
	return askEvictions(r, func(e *rollout.Evictions) condition.Condition { return e.ExplainKept(instance, progress.Kept.All()) })
}

// mayReplace returns what the replacement of an instance waits for, or the zero condition. drains is false if the instance is only
// detached.
func (r *Recorder) mayReplace(group topology.Ref, instance string, drains bool) condition.Condition {
	return Ask(r, func(s *rollout.State) condition.Condition { return s.MayReplace(group, instance, drains) })
}

// recordDrain stores what runs on a node before its first pod is evicted.
func (r *Recorder) recordDrain(ctx context.Context, node kube.Node) error {
	if node.Name == "" || !node.Draining.IsZero() {
		return nil
	}
	return r.Update(ctx, func(s *rollout.State) { s.RecordDrain(node.Instance) })
}
