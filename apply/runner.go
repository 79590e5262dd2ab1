package apply

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// maxParallelSteps bounds the steps in progress at once: enough to hide AWS's latency, and few enough to stay below the usual
	// EC2 request buckets.
	maxParallelSteps = 8
	// stepTimeout limits the time that one step may spend in API calls. A step never sleeps: it returns a wait instead.
	stepTimeout = 2 * time.Minute
)

// A runner runs steps. Its functions are called from several goroutines.
type runner struct {
	// Apply applies a step once the steps before it have ended, and gets only the unfinished ones in After and Prerequisites. Only
	// a step that may go ahead can have any. It returns nil, a [*condition.WaitError] or a failure.
	Apply func(ctx context.Context, s order.Step, out *Outcome) error
	// Changed is called after a step has changed something.
	Changed func()
	// Progress is called with the outcome of each step, unless the step only waited for an earlier one.
	Progress func(Outcome)
	Now      func() time.Time
}

// Run runs each step as soon as the steps that it depends on are done. It returns the outcomes in the order of the steps.
func (r runner) Run(ctx context.Context, steps []order.Step) []Outcome {
	outcomes := make([]Outcome, len(steps))
	ended := map[topology.Ref]chan struct{}{}
	index := map[topology.Ref]int{}
	for i, step := range steps {
		ended[step.Change.Ref] = make(chan struct{})
		index[step.Change.Ref] = i
	}

	await := func(refs []topology.Ref) (unfinished []topology.Ref) {
		for _, ref := range refs {
			<-ended[ref]
			if outcomes[index[ref]].State != Done {
				unfinished = append(unfinished, ref)
			}
		}
		return unfinished
	}

	slots := make(chan struct{}, maxParallelSteps)
	var all sync.WaitGroup
	for i, step := range steps {
		all.Go(func() {
			defer close(ended[step.Change.Ref])
			outcomes[i] = r.runStep(ctx, step, await, slots)
		})
	}
	all.Wait()
	return outcomes
}

// runStep runs one step and returns its outcome. await blocks until the given steps have ended, and returns those that are not
// done. slots limits the number of steps that run at once.
func (r runner) runStep(ctx context.Context, step order.Step, await func([]topology.Ref) []topology.Ref, slots chan struct{}) Outcome {
	out := Outcome{Ref: step.Change.Ref, Effect: step.Change.Effect, Zone: step.Zone}
	step.After = await(step.After)
	step.Prerequisites = await(step.Prerequisites)

	// Such a step only reports what the step of its group has done.
	if !step.WrittenWith.IsZero() {
		await([]topology.Ref{step.WrittenWith})
		step.After = nil
	}

	var requests awsapi.Requests
	var err error
	if len(step.After) == 0 || step.MayRunEarly {
		applyStep := func(ctx context.Context) error { return r.Apply(ctx, step, &out) }
		slots <- struct{}{}
		err = r.runPart(awsapi.WithRequests(ctx, &requests), &out, applyStep)
		<-slots
	}
	out.Requests, out.RequestCount = requests.All()

	// Later steps list only this one, and rely on it for all that come before it.
	if err == nil && len(step.After) > 0 {
		out.BlockedBy = step.After[0]
		err = condition.Wait(condition.Of(condition.BehindStep, "step", out.BlockedBy))
	}
	out.setState(err)

	if !out.BlockedBy.IsZero() && !out.Acted {
		out.Began = time.Time{}
		out.Took = 0
		return out
	}
	r.Progress(out)
	return out
}

// runPart runs one part of a step, unless the service is stopping. A part that has started is not canceled.
func (r runner) runPart(ctx context.Context, out *Outcome, part func(context.Context) error) (err error) {
	if ctx.Err() != nil {
		return condition.Wait(condition.Of(condition.ServiceStopping))
	}

	ctx, cancel := detach(ctx)
	defer cancel()

	// Deferred, because a part that panics may have changed something too.
	began := r.Now()
	defer func() {
		out.Began = cmp.Or(out.Began, began)
		out.Took += r.Now().Sub(began)
		if out.Acted {
			r.Changed()
		}
	}()

	defer condition.Recover(&err)
	return part(ctx)
}

// RunOne runs work that is not part of the plan like a step: with the same timeout, request log and outcome.
func (r runner) RunOne(ctx context.Context, ref topology.Ref, effect diff.Effect, work func(context.Context, *Outcome) error) Outcome {
	out := Outcome{Ref: ref, Effect: effect}
	var requests awsapi.Requests
	err := r.runPart(awsapi.WithRequests(ctx, &requests), &out, func(ctx context.Context) error { return work(ctx, &out) })

	out.Requests, out.RequestCount = requests.All()
	out.Acted = out.RequestCount > 0
	out.setState(err)
	return out
}
