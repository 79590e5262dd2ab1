package apply

import (
	"context"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/topology"
)

// A recorder lets steps that run in parallel use the rollout's state, and saves its record after each change.
type recorder struct {
	mu    netutil.Mutex
	state *rollout.State
	save  func(context.Context, rollout.Record) error

	announceDrains func(context.Context, []string)
}

// use calls a function with the state. It saves nothing.
func (r *recorder) use(f func(*rollout.State)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.state)
}

// ask returns the result of a function of the state.
func ask[T any](r *recorder, question func(*rollout.State) T) (answer T) {
	r.use(func(s *rollout.State) { answer = question(s) })
	return answer
}

// Update changes the state, and saves its record. If that fails it returns a [*condition.WaitError], and no further
// replacement begins in this reconcile.
func (r *recorder) Update(ctx context.Context, change func(*rollout.State)) error {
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

// MayReplace implements [node.Rollout].
func (r *recorder) MayReplace(group topology.Ref, instance string) condition.Condition {
	const drains = true
	return ask(r, func(s *rollout.State) condition.Condition { return s.MayReplace(group, instance, drains) })
}

// RecordDrain implements [node.Rollout].
func (r *recorder) RecordDrain(ctx context.Context, instance string) error {
	r.announceDrains(ctx, []string{instance})
	return r.Update(ctx, func(s *rollout.State) { s.RecordDrain(instance) })
}
