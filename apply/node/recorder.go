package node

import (
	"context"
	"sync"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Recorder lets steps that run in parallel use the rollout's tracker, and saves its record after each change.
type Recorder struct {
	mu      sync.Mutex
	tracker *rollout.Tracker
	save    func(context.Context, rollout.Record) error
}

// NewRecorder returns a Recorder. It makes no API call.
func NewRecorder(tracker *rollout.Tracker, save func(context.Context, rollout.Record) error) *Recorder {
	return &Recorder{tracker: tracker, save: save}
}

// Ask returns the result of a function that does not change the tracker's record.
func Ask[T any](r *Recorder, question func(*rollout.Tracker) T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return question(r.tracker)
}

// Update changes the tracker, and saves its record. If that fails it returns a [*condition.WaitError], and no further
// replacement begins in this reconcile.
func (r *Recorder) Update(ctx context.Context, change func(*rollout.Tracker)) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.tracker.IsTracking() {
		change(r.tracker)
		if err := r.save(ctx, r.tracker.Record); err != nil {
			r.tracker = rollout.Unrecorded(err)
		}
	}
	return condition.WaitIdle(r.tracker.StoreFailure)
}

// stage changes the tracker without saving its record, so that a batch of nodes needs one write. Call flush before acting on it.
func (r *Recorder) stage(change func(*rollout.Tracker)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.tracker.IsTracking() {
		change(r.tracker)
	}
}

// flush saves what was staged, as Update does.
func (r *Recorder) flush(ctx context.Context) error { return r.Update(ctx, func(*rollout.Tracker) {}) }

// await is like Update for a method that returns a condition to wait for.
func (r *Recorder) await(ctx context.Context, method func(*rollout.Tracker) condition.Condition) error {
	var wait condition.Condition
	if err := r.Update(ctx, func(t *rollout.Tracker) { wait = method(t) }); err != nil {
		return err
	}
	return condition.WaitIdle(wait)
}

func (r *Recorder) isValidated(instance string) bool {
	return Ask(r, func(t *rollout.Tracker) bool { return t.IsValidated(instance) })
}

// explainKept returns why the drain of an instance keeps some of its pods, or the zero condition.
func (r *Recorder) explainKept(instance string, progress kube.Progress) condition.Condition {
	return Ask(r, func(t *rollout.Tracker) condition.Condition { return t.ExplainKept(instance, progress.Kept.All()) })
}

// mayReplace returns what the replacement of an instance waits for, or the zero condition. drains is false if the instance is only
// detached.
func (r *Recorder) mayReplace(group topology.Ref, instance string, drains bool) condition.Condition {
	return Ask(r, func(t *rollout.Tracker) condition.Condition { return t.MayReplace(group, instance, drains) })
}

// recordDrain stores what runs on a node before its first pod is evicted.
func (r *Recorder) recordDrain(ctx context.Context, node kube.Node) error {
	if node.Name == "" || !node.Draining.IsZero() {
		return nil
	}
	return r.Update(ctx, func(t *rollout.Tracker) { t.RecordDrain(node.Instance) })
}
