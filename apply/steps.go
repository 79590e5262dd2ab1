package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/disruption"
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
	// stepLimit is the time one step may take in calls; a step never waits.
	stepLimit = 2 * time.Minute
	// saveLimit bounds the write of the creation log after the last step, which also happens while the service stops.
	saveLimit = 10 * time.Second
)

// steps runs every step as soon as all that it stands behind is done.
func (r *run) steps(ctx context.Context, steps []order.Step) []Outcome {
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
	r.finishCreations(ctx)
	return outcomes
}

// runStep runs one step to its outcome. await waits for other steps, and returns the first that is not done.
func (r *run) runStep(ctx context.Context, s order.Step, await func([]topology.Ref) topology.Ref, slots chan struct{}) Outcome {
	out := Outcome{Ref: s.Change.Ref, Effect: s.Change.Effect, Zone: s.Zone}
	var requests awsapi.Requests
	execute := func(part func(context.Context) error) error {
		slots <- struct{}{}
		defer func() { <-slots }()
		return r.execute(awsapi.Collect(ctx, &requests), &out, part)
	}
	var complete bool
	var err error
	if s.Early && r.in.Paused.Code == "" {
		// Any other step has its turn as soon as its prerequisites are done.
		if ready := await(s.Prerequisites).IsZero(); !ready || s.Change.Effect == diff.Roll || s.Zone != "" {
			err = execute(func(ctx context.Context) (err error) {
				complete, err = r.applyEarly(ctx, s.Change, ready, &out)
				return err
			})
		}
	}
	_, earlyCalls := requests.All()
	out.Acted = false
	if _, waits := errors.AsType[*condition.WaitError](err); waits {
		err = nil // the rest of the step reports what it waits for, and may have a drained node to finish
	}
	blocker := await(s.After)
	if err == nil && blocker.IsZero() && !complete {
		err = execute(func(ctx context.Context) error { return r.carryOut(ctx, s, &out) })
	}
	out.Requests, out.RequestCount = requests.All()
	out.settle(s.Change, err)
	if err == nil && !blocker.IsZero() {
		out.State, out.Behind, out.Reason = Waiting, blocker, condition.Of(condition.BehindStep, "step", blocker)
	}
	out.Acted = out.Acted || earlyCalls > 0
	if r.in.Progress != nil && (out.Behind.IsZero() || out.Acted) {
		r.in.Progress(out)
	}
	return out
}

// execute runs one part of a step, unless the service is stopping. A part that has begun is not canceled.
func (r *run) execute(ctx context.Context, out *Outcome, part func(context.Context) error) error {
	if ctx.Err() != nil {
		return condition.Wait(condition.Of(condition.ServiceStopping))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepLimit)
	defer cancel()
	began := r.now()
	err := part(ctx)
	if out.Began.IsZero() {
		out.Began = began
	}
	out.Took += r.now().Sub(began)
	if out.Acted {
		r.control.Changed()
	}
	return err
}

// settle turns the error of a step into its state and reason.
func (o *Outcome) settle(c diff.Change, err error) {
	o.Err = err
	wait, waits := errors.AsType[*condition.WaitError](err)
	switch {
	case err == nil:
		o.State = Done
	case waits:
		o.State, o.Reason = Waiting, wait.Reason
		o.Acted = o.Acted && !wait.Idle && !(wait.Refused && c.Effect == diff.Delete)
	case awsapi.Propagating(err):
		o.State, o.Reason = Waiting, notKnown("the new instance profile or role")
	case awsapi.Postponed(err):
		o.State, o.Reason = Waiting, ReasonOf(err)
	default:
		o.State, o.Reason = Failed, ReasonOf(err)
		o.Err = fmt.Errorf("%s %s: %w", c.Effect, c.Ref, err)
	}
}

func (r *run) carryOut(ctx context.Context, s order.Step, out *Outcome) (err error) {
	defer condition.Recover(&err)
	c, row := s.Change, r.applier.rows[s.Change.Ref.Kind]
	if group, ok := c.Have.(topology.AutoScalingGroup); ok && r.in.Plan.Change(c.Ref).Stops() {
		return r.stop.stopGroup(ctx, group, out)
	}
	if err := r.mayBegin(ctx, c); err != nil {
		return err
	}
	if c.Member != nil {
		return r.replaceMembers(ctx, *c.Member, out)
	}
	if c.Effect != diff.Roll {
		r.control.Changed() // at once: steps run side by side
	}
	if err := r.takeover(ctx, s); err != nil {
		return err
	}
	if err := cmp.Or(r.afterInstances(c), r.afterSuccessors(c)); err != nil {
		return err
	}
	ctx = r.withStepPermits(ctx, c)
	out.Acted = true
	switch c.Effect {
	case diff.Create:
		return r.createWithBootFiles(ctx, c)
	case diff.InPlace:
		if err := r.correct(ctx, c); err != nil {
			return err
		}
		return r.learn(row.update(ctx, c, r.known()))
	case diff.Delete:
		if err := r.disband(ctx, c, out); err != nil {
			return err
		}
		if err := r.remove(ctx, c); err != nil {
			return err
		}
		return r.takenOver(ctx, s)
	case diff.Replace:
		if err := r.remove(ctx, c); err != nil {
			return err
		}
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the old one is removed"))
	case diff.Retire:
		return r.retire(ctx, c)
	case diff.Roll:
		out.Acted = false
		return r.roll(ctx, s, out)
	case diff.None, diff.Forbid:
	}
	return fmt.Errorf("a change with effect %s is no step", c.Effect)
}

func (r *run) createWithBootFiles(ctx context.Context, c diff.Change) error {
	if err := r.beforeInstances(ctx, c.Want); err != nil {
		return err
	}
	return r.create(ctx, c)
}

// remove deletes the resource of a change. The pause is checked also for a deletion that needs no permit.
func (r *run) remove(ctx context.Context, c diff.Change) error {
	if err := r.applier.checkPause.Allow(ctx, disruption.Start); err != nil {
		return err
	}
	return r.applier.rows[c.Ref.Kind].remove(ctx, c.Have, r.known())
}

// mayBegin holds every step back while the cluster is paused, but those of rolls: these come to their
// next safe point; see [controlplane.Run.Begin].
// Karpenter's files replace nodes, so they wait as workers do.
func (r *run) mayBegin(ctx context.Context, c diff.Change) error {
	if err := r.checkStaleRead(c); err != nil {
		return err
	}
	switch {
	case r.in.Paused.Code != "" && r.in.Plan.Change(c.Ref).Effect != diff.Roll:
		return r.control.Pausing()
	case c.MovesKarpenter():
		if err := r.workersMayGo(ctx); err != nil {
			return err
		}
		return cmp.Or(waitIdle(r.validator.MayReplace(c.Ref, "", false)), r.applier.checkPause.Allow(ctx, disruption.Start))
	case c.Effect == diff.InPlace && disruption.NeedsGate(c):
		return r.control.BeginChange(ctx, c.Ref, describeChange(c))
	}
	return r.checkEtcdChange(ctx, c)
}

// known is a snapshot of the ids; learn adds to them.
func (r *run) known() topology.Bindings {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids.Clone()
}

func (r *run) learn(learned topology.Bindings, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.ids, learned)
	return err
}
