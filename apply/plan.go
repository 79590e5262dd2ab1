package apply

import (
	"context"
	"sync"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A planRun runs the steps of the plan, after the repairs.
type planRun struct {
	*executor
	repairResult
	// stopGroup runs a step that scales a group to zero. It is nil unless the cluster stops.
	stopGroup  func(context.Context, diff.Change, *Outcome) error
	etcdChange once
}

// once gives all steps the result of the first call.
type once struct {
	first sync.Once
	err   error
}

func (o *once) Do(f func() error) error {
	o.first.Do(func() {
		defer condition.Recover(&o.err)
		o.err = f()
	})
	return o.err
}

func (e *executor) newPlanRun(repaired repairResult) *planRun {
	repaired.blocked = condition.First(repaired.blocked, e.in.Halt()) // a halt counts even if its group could not be observed
	return &planRun{executor: e, repairResult: repaired}
}

func (p *planRun) controlPlaneNodes(ctx context.Context) node.ControlPlane {
	return p.controlPlane(ctx, p.in.Cluster, p.broken)
}

func (p *planRun) runSteps(ctx context.Context, steps []order.Step) []Outcome {
	defer p.resources.FinishCreations(ctx)
	r := p.newRunner()
	r.Apply = p.runStep
	if p.in.Mode.AppliesPlan() {
		r.ApplyEarly = p.runEarly
	}
	return r.Run(ctx, steps)
}

// runStep gives a step to the operation that decides it.
func (p *planRun) runStep(ctx context.Context, s order.Step, out *Outcome) error {
	c := s.Change
	switch wait := rollout.Admit(p.in.Cluster, c); {
	case wait.Code != "":
		return p.execute(ctx, "rollout", action.Wait(wait), out)
	case c.Stops() && p.stopGroup != nil:
		return p.stopGroup(ctx, c, out)
	case c.Member != nil:
		return p.replaceMembers(ctx, *c.Member, out)
	case rollout.MayAffectEtcd(p.in.Cluster, c):
		if err := p.etcdChange.Do(func() error { return p.prepareEtcdChange(ctx, out) }); err != nil {
			return err
		}
	}
	in, err := p.readForStep(ctx, c)
	if err != nil {
		return err
	}
	d := node.Ask(p.recorder, func(t *rollout.Tracker) action.Decision { return rollout.Next(in, t, s) })
	p.logDecision("rollout", c.Ref, d.String(), condition.First(d.Failure, d.Wait))
	for _, a := range d.Actions {
		if err := p.doInStep(p.withStepPermits(ctx, c), in.Current, a, out); err != nil {
			return err
		}
	}
	return d.Err()
}

// doInStep is [executor.do] with the actions on control-plane nodes, which need the step's observation of them.
func (p *planRun) doInStep(ctx context.Context, current health.ControlPlane, a action.Action, out *Outcome) error {
	switch a := a.(type) {
	case action.ReturnToService:
		if p.isTerminating {
			return nil // the repair goes first
		}
		return p.controlPlaneNodes(ctx).ReturnToServiceExcept(ctx, current, a.Working)
	case action.ReplaceControlPlaneNode:
		result, err := p.controlPlaneNodes(ctx).Replace(ctx, current, a)
		out.Verdict = result.Verdict
		out.Acted = result.Acted
		if cause := rollout.AwaitEmptyGroups(p.in.Cluster); cause.Code != "" && condition.IsWait(err) && !result.Acted {
			return condition.Wait(cause)
		}
		return err
	}
	return p.do(ctx, a, out)
}

// readForStep reads what earlier steps may have changed, for a step that can take nodes out of service.
func (p *planRun) readForStep(ctx context.Context, c diff.Change) (in rollout.Input, err error) {
	in = rollout.Input{Cluster: p.in.Cluster, Blocked: p.blocked}
	if !rollout.NeedsControlPlane(c) {
		return in, nil
	}
	if in.Current, err = p.currentControlPlane(ctx); err != nil || c.Effect != diff.Roll {
		return in, err
	}
	in.At = p.cfg.Now()
	if live, isControlPlane := in.Current.AWS.Groups[c.Ref.Name]; isControlPlane {
		in.Live = live
		return in, nil
	}
	in.PauseCheck = p.readPause(ctx)
	in.Live, err = p.reader.Group(ctx, c.Ref.Name)
	return in, err
}

// currentControlPlane returns the control plane now, after the bookkeeping for the replacements that have ended.
func (p *planRun) currentControlPlane(ctx context.Context) (health.ControlPlane, error) {
	current, err := p.gate.Current(ctx)
	if err != nil {
		return current, err
	}
	return current, p.controlPlaneNodes(ctx).FinishReplacements(ctx, current)
}

func (p *planRun) prepareEtcdChange(ctx context.Context, out *Outcome) (err error) {
	var existing health.ControlPlane
	if rollout.ChangesEtcd(p.in.Plan) {
		if existing, err = p.observe(ctx, p.in.Have()); err != nil {
			return err
		}
	}
	return p.execute(ctx, "rollout", rollout.BeforeEtcdChange(p.in.Cluster, existing), out)
}

// runEarly implements [runner.ApplyEarly].
func (p *planRun) runEarly(ctx context.Context, s order.Step, prepared bool, out *Outcome) (complete bool, _ error) {
	c := s.Change
	have, _ := c.Have.(topology.AutoScalingGroup)
	ctx = p.withStepPermits(ctx, c)
	if prepared && rollout.NeedsEarlyPin(p.in.Cluster, c) {
		if in, err := p.readForStep(ctx, c); err == nil { // the group's own step reports the error
			if err := p.execute(ctx, "rollout", rollout.PinEarly(in, c), out); err != nil {
				return false, err
			}
		}
	}
	if dead, found := rollout.FindDeadNode(p.in.Cluster, c.Ref); found && prepared {
		return false, p.replaceDeadNode(ctx, dead, out)
	}
	in, early, err := p.readForEarly(ctx, have, prepared)
	if err != nil {
		return false, err
	}
	whole, partial := rollout.NextEarly(in, c, early)
	// Nothing here is a disruption, so only an actual pause stops it, and an unreadable state store does not.
	if len(whole.Actions)+len(partial.Actions) == 0 || p.readPause(ctx).Code == condition.Paused {
		return false, nil
	}
	if early.Empty {
		ctx = disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) { return p.permitIfEmpty(ctx, have) })
	}
	wholeErr := p.execute(ctx, "rollout", whole, out)
	if len(whole.Actions) > 0 && wholeErr == nil {
		return len(c.Old) == 0, nil
	}
	if err := p.execute(ctx, "rollout", partial, out); err != nil {
		return false, err
	}
	return false, wholeErr
}

func (p *planRun) replaceDeadNode(ctx context.Context, dead rollout.DeadNode, out *Outcome) error {
	in := rollout.Input{Cluster: p.in.Cluster, Current: *p.in.Health, Live: p.in.Health.AWS.Groups[dead.Group.Name]}
	in.At = p.cfg.Now()
	return p.execute(p.gate.WithDeadNodePermits(ctx, dead.Node, dead.Confirmation.Confirmed), "rollout", rollout.ReplaceDeadNode(in, dead), out)
}

func (p *planRun) readForEarly(ctx context.Context, group topology.AutoScalingGroup, prepared bool) (in rollout.Input, early rollout.Early, err error) {
	in = rollout.Input{Cluster: p.in.Cluster, Blocked: p.blocked}
	early.Prepared = prepared
	early.Restarts = p.in.Stopped || p.in.Restore.InProgress()
	if early.Empty, err = p.isEmpty(ctx, group); err != nil || !early.Empty || !prepared {
		return in, early, err
	}
	if in.Live, err = p.reader.Group(ctx, group.Name); err != nil || in.Live.Desired == 0 {
		return in, early, err
	}
	early.Launch, err = p.reader.LastLaunch(ctx, group.Name)
	return in, early, err
}
