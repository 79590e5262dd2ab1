package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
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
	// stepLimit is the time one step may take in calls; a step never waits.
	stepLimit = 2 * time.Minute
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
	slots := make(chan struct{}, parallel)
	var all sync.WaitGroup
	for i, s := range steps {
		all.Go(func() {
			defer close(ended[s.Change.Ref])
			outcomes[i] = Outcome{Ref: s.Change.Ref, Effect: s.Change.Effect, Zone: s.Zone}
			for _, earlier := range s.After {
				<-ended[earlier]
				if outcomes[index[earlier]].State != Done {
					outcomes[i].State, outcomes[i].Behind, outcomes[i].Reason = Waiting, earlier, condition.Of(condition.BehindStep, "step", earlier)
					return
				}
			}
			slots <- struct{}{}
			defer func() { <-slots }()
			r.step(ctx, s, &outcomes[i])
			if r.in.Progress != nil {
				r.in.Progress(outcomes[i])
			}
		})
	}
	all.Wait()
	return outcomes
}

// step runs one step to its outcome.
func (r *run) step(ctx context.Context, s order.Step, out *Outcome) {
	if ctx.Err() != nil {
		out.State, out.Reason = Waiting, condition.Of(condition.ServiceStopping)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepLimit)
	defer cancel()
	var requests awsapi.Requests
	out.Began = r.now()
	err := r.carryOut(awsapi.Collect(ctx, &requests), s, out)
	out.Took = r.now().Sub(out.Began)
	if out.Acted {
		r.control.Changed()
	}
	out.Requests, out.RequestCount = requests.All()
	out.settle(s.Change, err)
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
	if err := r.mayBegin(ctx, c); err != nil {
		return err
	}
	if c.Effect != diff.Roll {
		r.control.Changed() // at once: steps run side by side
	}
	if err := r.takeover(ctx, s); err != nil {
		return err
	}
	if err := r.afterInstances(c); err != nil {
		return err
	}
	if err := r.afterSuccessors(c); err != nil {
		return err
	}
	out.Acted = true
	switch c.Effect {
	case diff.Create:
		if err := r.beforeInstances(ctx, c.Want); err != nil {
			return err
		}
		return r.learn(row.create(ctx, c.Want, r.known()))
	case diff.InPlace:
		if err := r.correct(ctx, c); err != nil {
			return err
		}
		return r.learn(row.update(ctx, c, r.known()))
	case diff.Delete:
		if err := r.disband(ctx, c, out); err != nil {
			return err
		}
		if err := row.remove(ctx, c.Have, r.known()); err != nil {
			return err
		}
		return r.takenOver(ctx, s)
	case diff.Replace:
		if err := row.remove(ctx, c.Have, r.known()); err != nil {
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

// mayBegin holds every step back while the cluster is paused, but those of rolls: these come to their
// next safe point; see [controlplane.Run.Begin].
// Karpenter's files replace nodes, so they wait as workers do.
func (r *run) mayBegin(ctx context.Context, c diff.Change) error {
	switch {
	case r.in.Paused.Code != "" && r.in.Plan.Change(c.Ref).Effect != diff.Roll:
		return r.control.Pausing()
	case c.MovesKarpenter():
		return r.workersMayGo(ctx)
	}
	return nil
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
