// Package step answers: when does each step of a plan run, and how did it end?
//
// A [Runner] runs the steps in parallel, each as soon as those that it stands behind are done. A [Report] collects the
// outcomes of one reconcile. The package does not know what a step does.
package step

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
	// parallel bounds the steps in progress at once: enough to hide AWS's latency,
	// and few enough to stay below the usual EC2 request buckets.
	parallel = 8
	// Timeout is the time one step may take in calls; a step never waits.
	Timeout = 2 * time.Minute
)

// A Runner runs steps. Its functions are called from several goroutines, and all are required.
type Runner struct {
	// Apply carries out a step whose turn has come. It returns nil, a [*condition.WaitError] or a failure.
	Apply func(ctx context.Context, s order.Step, out *Outcome) error
	// ApplyEarly carries out the part of a step that need not wait for its turn; see [order.Step.Early]. ready says that
	// its prerequisites are done. complete means that nothing of the step is left.
	ApplyEarly func(ctx context.Context, s order.Step, ready bool, out *Outcome) (complete bool, err error)
	// Changed is called after something was changed, and Progress with each outcome that is news.
	Changed  func()
	Progress func(Outcome)
	Now      func() time.Time
}

// Run runs every step as soon as all that it stands behind is done.
func (r Runner) Run(ctx context.Context, steps []order.Step) []Outcome {
	outcomes := make([]Outcome, len(steps))
	ended := map[topology.Ref]chan struct{}{}
	index := map[topology.Ref]int{}
	for i, s := range steps {
		ended[s.Change.Ref] = make(chan struct{})
		index[s.Change.Ref] = i
	}
	await := func(refs []topology.Ref) (blocker topology.Ref) {
		for _, ref := range refs {
			if <-ended[ref]; outcomes[index[ref]].State != Done {
				return ref
			}
		}
		return topology.Ref{}
	}
	slots := make(chan struct{}, parallel)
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

// runStep runs one step to its outcome. await waits for other steps, and returns the first that is not done.
func (r Runner) runStep(ctx context.Context, s order.Step, await func([]topology.Ref) topology.Ref, slots chan struct{}) Outcome {
	out := Outcome{Ref: s.Change.Ref, Effect: s.Change.Effect, Zone: s.Zone}
	var requests awsapi.Requests
	execute := func(part func(context.Context) error) error {
		slots <- struct{}{}
		defer func() { <-slots }()
		return r.execute(awsapi.Collect(ctx, &requests), &out, part)
	}
	var complete bool
	var err error
	if s.Early {
		// Any other step has its turn as soon as its prerequisites are done.
		if ready := await(s.Prerequisites).IsZero(); !ready || s.Change.Effect == diff.Roll || s.Zone != "" {
			err = execute(func(ctx context.Context) (err error) {
				complete, err = r.ApplyEarly(ctx, s, ready, &out)
				return err
			})
		}
	}
	_, earlyCalls := requests.All()
	out.Acted = false
	if condition.IsWait(err) {
		err = nil // the rest of the step reports what it waits for, and may have a drained node to finish
	}
	blocker := await(s.After)
	if err == nil && blocker.IsZero() && !complete {
		err = execute(func(ctx context.Context) error { return r.Apply(ctx, s, &out) })
	}
	out.Requests, out.RequestCount = requests.All()
	out.setState(err)
	if err == nil && !blocker.IsZero() {
		out.State = Waiting
		out.Behind = blocker
		out.Reason = condition.Of(condition.BehindStep, "step", blocker)
	}
	out.Acted = out.Acted || earlyCalls > 0
	if out.Behind.IsZero() || out.Acted {
		r.Progress(out)
	}
	return out
}

// execute runs one part of a step, unless the service is stopping. A part that has begun is not canceled.
func (r Runner) execute(ctx context.Context, out *Outcome, part func(context.Context) error) error {
	if ctx.Err() != nil {
		return condition.Wait(condition.Of(condition.ServiceStopping))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), Timeout)
	defer cancel()
	began := r.Now()
	err := recovering(ctx, part)
	if out.Began.IsZero() {
		out.Began = began
	}
	out.Took += r.Now().Sub(began)
	if out.Acted {
		r.Changed()
	}
	return err
}

// setState turns the error of a step into its state and reason.
func (o *Outcome) setState(err error) {
	o.Err = err
	wait, waits := errors.AsType[*condition.WaitError](err)
	switch {
	case err == nil:
		o.State = Done
	case waits:
		o.State = Waiting
		o.Reason = wait.Reason
		o.Acted = o.Acted && !wait.Idle && !(wait.Refused && o.Effect == diff.Delete)
	case awsapi.Propagating(err):
		o.State = Waiting
		o.Reason = condition.Of(condition.NotKnownEverywhere, "what", "the new instance profile or role")
	case awsapi.Postponed(err):
		o.State, o.Reason = Waiting, ReasonOf(err)
	default:
		o.State, o.Reason = Failed, ReasonOf(err)
		o.Err = fmt.Errorf("%s %s: %w", o.Effect, o.Ref, err)
	}
}

func recovering(ctx context.Context, part func(context.Context) error) (err error) {
	defer condition.Recover(&err)
	return part(ctx)
}

// RunOne runs work that is no step of the plan as if it were one.
func (r Runner) RunOne(ctx context.Context, ref topology.Ref, effect diff.Effect, work func(context.Context, *Outcome) error) Outcome {
	out := Outcome{Ref: ref, Effect: effect}
	var requests awsapi.Requests
	err := r.execute(awsapi.Collect(ctx, &requests), &out, func(ctx context.Context) error { return work(ctx, &out) })
	out.Requests, out.RequestCount = requests.All()
	out.Acted = out.RequestCount > 0
	out.setState(err)
	return out
}
