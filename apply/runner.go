package apply

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

const (
	// maxParallelSteps bounds the steps in progress at once: enough to hide AWS's latency,
	// and few enough to stay below the usual EC2 request buckets.
	maxParallelSteps = 8
	// stepTimeout limits the time that one step may spend in API calls. A step never sleeps: it returns a wait instead.
	stepTimeout = 2 * time.Minute
)

// A runner runs steps. Its functions are called from several goroutines, and only ApplyEarly may be nil.
type runner struct {
	// Apply applies a step whose dependencies are done. It returns nil, a [*condition.WaitError] or a failure.
	Apply func(ctx context.Context, s order.Step, out *Outcome) error
	// ApplyEarly applies the part of a step that removes no capacity, and so need not wait for earlier steps. ready is true if
	// the steps that prepare its group's network, launch template and files are done. complete is true if nothing is left for
	// Apply to do.
	ApplyEarly func(ctx context.Context, s order.Step, ready bool, out *Outcome) (complete bool, err error)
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
	for i, s := range steps {
		ended[s.Change.Ref] = make(chan struct{})
		index[s.Change.Ref] = i
	}
	await := func(refs []topology.Ref) (blocker topology.Ref) {
		for _, ref := range refs {
			<-ended[ref]
			if outcomes[index[ref]].State != Done {
				return ref
			}
		}
		return topology.Ref{}
	}
	slots := make(chan struct{}, maxParallelSteps)
	var all sync.WaitGroup
	for i, s := range steps {
		all.Go(func() {
			defer close(ended[s.Change.Ref])
			outcomes[i] = r.runStep(ctx, s, await, slots)
		})
	}
	all.Wait()
	return outcomes
}

// runStep runs one step and returns its outcome. await blocks until the given steps have ended, and returns the first one that
// is not done. slots limits the number of steps that run at once.
func (r runner) runStep(ctx context.Context, s order.Step, await func([]topology.Ref) topology.Ref, slots chan struct{}) Outcome {
	out := Outcome{Ref: s.Change.Ref, Effect: s.Change.Effect, Zone: s.Zone}
	var requests awsapi.Requests
	execute := func(part func(context.Context) error) error {
		slots <- struct{}{}
		defer func() { <-slots }()
		return r.runPart(awsapi.WithRequests(ctx, &requests), &out, part)
	}
	var complete bool
	var err error
	if s.Early && r.ApplyEarly != nil {
		ready := await(s.Prerequisites).IsZero()
		// Only these steps wait for more than their prerequisites. Any other step that is ready runs in full below.
		waitsLonger := s.Change.Effect == diff.Roll || s.Zone != ""
		if !ready || waitsLonger {
			err = execute(func(ctx context.Context) (err error) {
				complete, err = r.ApplyEarly(ctx, s, ready, &out)
				return err
			})
		}
	}
	_, earlyCalls := requests.All()
	out.Acted = false
	if condition.IsWait(err) {
		err = nil // Apply reports the wait itself, and may have a drained node to terminate
	}
	blocker := await(s.After)
	if err == nil && blocker.IsZero() && !complete {
		err = execute(func(ctx context.Context) error { return r.Apply(ctx, s, &out) })
	}
	out.Requests, out.RequestCount = requests.All()
	out.setState(err)
	if err == nil && !blocker.IsZero() {
		out.State = Waiting
		out.BlockedBy = blocker
		out.Reason = condition.Of(condition.BehindStep, "step", blocker)
	}
	out.Acted = out.Acted || earlyCalls > 0
	if out.BlockedBy.IsZero() || out.Acted {
		r.Progress(out)
	}
	return out
}

// runPart runs one part of a step, unless the service is stopping. A part that has started is not canceled.
func (r runner) runPart(ctx context.Context, out *Outcome, part func(context.Context) error) error {
	if ctx.Err() != nil {
		return condition.Wait(condition.Of(condition.ServiceStopping))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()
	began := r.Now()
	err := callWithRecover(ctx, part)
	if out.Began.IsZero() {
		out.Began = began
	}
	out.Took += r.Now().Sub(began)
	if out.Acted {
		r.Changed()
	}
	return err
}

// setState sets the outcome's state and reason from the error of its step.
func (o *Outcome) setState(err error) {
	o.Err = err
	wait, isWait := errors.AsType[*condition.WaitError](err)
	switch {
	case err == nil:
		o.State = Done
	case isWait:
		o.State = Waiting
		o.Reason = wait.Reason
		deletionRefused := wait.Refused && o.Effect == diff.Delete
		if wait.Idle || deletionRefused {
			o.Acted = false
		}
	case awsapi.IsIAMPropagating(err):
		o.State = Waiting
		o.Reason = condition.Of(condition.NotShownYet, "what", "the new instance profile or role")
	case awsapi.IsTransient(err):
		o.State = Waiting
		o.Reason = ReasonOf(err)
	default:
		o.State = Failed
		o.Reason = ReasonOf(err)
		o.Err = fmt.Errorf("%s %s: %w", o.Effect, o.Ref, err)
	}
}

// callWithRecover calls part, and converts a panic to an error.
func callWithRecover(ctx context.Context, part func(context.Context) error) (err error) {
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
