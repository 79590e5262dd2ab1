package apply

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A planRun runs the steps of the plan, after the repairs.
type planRun struct {
	*executor
	repairResult
	// stopGroup runs a step that scales a group to zero. It is nil unless the cluster stops.
	stopGroup  func(context.Context, diff.Change, *Outcome) error
	etcdChange once
	// hasFailure is set once a step has failed.
	hasFailure atomic.Bool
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
	return r.Run(ctx, steps)
}

// runStep does as much of a step as its turn allows.
func (p *planRun) runStep(ctx context.Context, step order.Step, out *Outcome) error {
	if !step.WrittenWith.IsZero() {
		return p.reportTemplate(step, out)
	}

	turn := ask(p.recorder, func(s *rollout.State) rollout.Turn { return rollout.DecideTurn(p.in.Cluster, s, step) })
	err := p.applyStep(ctx, step, turn, out)
	if err == nil {
		return nil
	}
	if !condition.IsWait(err) {
		p.hasFailure.Store(true)
	}
	if _, wasUpdated := p.updated.Load(step.Change.Ref); wasUpdated {
		return err // its new sizes are written already
	}

	// Whatever the group waits for, it may grow.
	grown, growErr := p.addCapacity(ctx, step)
	if growErr != nil && !condition.IsWait(growErr) {
		return growErr
	}
	if wait := condition.WaitReason(err); grown && wait.IsSet() {
		err = condition.Wait(wait) // the step is no longer idle
	}

	out.Acted = out.Acted || grown
	out.BlockedBy = turn.Behind
	return err
}

// reportTemplate returns the result for a launch template that the step of its group writes.
func (p *planRun) reportTemplate(step order.Step, out *Outcome) error {
	if _, wasUpdated := p.updated.Load(step.Change.Ref); wasUpdated {
		out.Acted = true
		return nil
	}

	out.BlockedBy = step.WrittenWith
	return condition.Wait(condition.Of(condition.BehindStep, "step", step.WrittenWith))
}

// addCapacity applies only the part of a step that lets its group grow.
func (p *planRun) addCapacity(ctx context.Context, step order.Step) (grown bool, _ error) {
	decision := rollout.AddCapacity(rollout.Input{Cluster: p.in.Cluster, Blocked: p.blocked}, step, p.hasFailure.Load())
	if len(decision.Actions) == 0 || !p.mayGrow(ctx, step.Change.Ref) {
		return false, nil
	}

	out := Outcome{Ref: step.Change.Ref}
	ctx = p.withTurnPermits(ctx, step.Change, rollout.ScopeNone)
	if err := p.execute(ctx, "rollout", decision, &out); err != nil {
		return false, err
	}
	return true, nil
}

// kindsWithKeys are rendered from the public parts. Without those, kops takes the keys from the files of one group. In the middle of a
// rotation these may be the old ones, and a group that already has the new ones would be written back.
var kindsWithKeys = []topology.Kind{topology.KindStoreFile, topology.KindLaunchTemplate, topology.KindAutoScalingGroup}

// applyStep gives a step to the operation that decides it.
func (p *planRun) applyStep(ctx context.Context, step order.Step, turn rollout.Turn, out *Outcome) error {
	change := step.Change
	switch {
	case turn.Scope == rollout.ScopeNone:
		return p.execute(ctx, "rollout", action.Wait(turn.Wait), out)
	case change.Stops() && p.stopGroup != nil:
		return p.stopGroup(ctx, change, out)
	case p.in.AwaitsPublicParts && slices.Contains(kindsWithKeys, change.Ref.Kind):
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "Quorate first records the public part of a keyset or a secret"))
	case change.RotatesKeys():
		return p.execute(ctx, "rotation", rotation.Carry(change.Keysets, len(p.in.Steps) > 1), out)
	case change.Member != nil:
		return p.replaceMembers(ctx, *change.Member, out)
	case rollout.MayAffectEtcd(p.in.Cluster, change):
		if err := p.etcdChange.Do(func() error { return p.prepareEtcdChange(ctx, out) }); err != nil {
			return err
		}
	}

	// A new group needs no permit, but it launches instances, and its step may come minutes after the reconcile has read the pause.
	if change.Effect == diff.Create && change.Ref.Kind == topology.KindAutoScalingGroup {
		if pause := p.readPause(ctx); pause.Is(condition.Paused) {
			return condition.WaitIdle(pause)
		}
	}

	in, err := p.readForStep(ctx, change, turn)
	if err != nil {
		return err
	}

	decision := ask(p.recorder, func(s *rollout.State) action.Decision { return rollout.Next(in, s, step) })
	p.logDecision("rollout", change.Ref, decision.String(), condition.First(decision.Failure, decision.Wait))

	ctx = p.withTurnPermits(ctx, change, turn.Scope)
	for _, a := range decision.Actions {
		switch a := a.(type) {
		case action.RemoveWorkers:
			err = p.removeWorkers(ctx, a, out)
		case action.ReplaceControlPlaneNode:
			err = p.replaceControlPlaneNode(ctx, in.Current, a, out)
		case action.ReturnToService:
			if !p.isTerminating { // a repair goes first
				err = p.controlPlaneNodes(ctx).ReturnToServiceExcept(ctx, in.Current, a.Working)
			}
		default:
			err = p.do(ctx, a, out)
		}
		if err != nil {
			return err
		}
	}
	return decision.Err()
}

// replaceControlPlaneNode is for a control-plane node what [executor.removeWorkers] is for workers.
func (p *planRun) replaceControlPlaneNode(ctx context.Context, current health.ControlPlane, a action.ReplaceControlPlaneNode, out *Outcome) error {
	result, err := p.controlPlaneNodes(ctx).Replace(ctx, current, a)
	out.Verdict = result.Verdict
	out.Acted = result.Acted

	if cause := rollout.CheckEmptyGroups(p.in.Cluster); cause.IsSet() && condition.IsWait(err) && !result.Acted {
		return condition.Wait(cause)
	}
	return err
}

// readForStep reads what earlier steps may have changed, for a step that can take nodes out of service.
func (p *planRun) readForStep(ctx context.Context, change diff.Change, turn rollout.Turn) (rollout.Input, error) {
	in := rollout.Input{Cluster: p.in.Cluster, Turn: turn, Blocked: p.blocked}

	isFullTurn := turn.Scope == rollout.ScopeAll
	if isFullTurn && !rollout.NeedsControlPlane(change) {
		return in, nil
	}

	if isFullTurn {
		current, err := p.currentControlPlane(ctx)
		if err != nil {
			return rollout.Input{}, err
		}
		in.Current = current
		if change.Effect != diff.Roll {
			return in, nil
		}
	} else if in.Health != nil {
		// A step that goes ahead of its turn must work while the control plane does not answer, so it is not observed again.
		in.Current = *in.Health
	}

	in.At = p.cfg.Now()

	// A control-plane group has just been read, with the rest of the control plane.
	if live, isControlPlane := in.Current.AWS.Groups[change.Ref.Name]; isControlPlane && isFullTurn {
		in.Live = live
		return in, nil
	}

	in.PauseCheck = p.readPause(ctx)
	if change.IsNodePool() {
		return in, nil
	}

	live, err := p.reader.Group(ctx, change.Ref.Name)
	if err != nil {
		return rollout.Input{}, err
	}
	in.Live = live
	return in, nil
}

// currentControlPlane returns the control plane now, after the bookkeeping for the replacements that have ended. If only the
// bookkeeping fails, it returns the control plane with the error.
func (p *planRun) currentControlPlane(ctx context.Context) (health.ControlPlane, error) {
	current, err := p.gate.Current(ctx)
	if err != nil {
		return health.ControlPlane{}, err
	}

	err = p.controlPlaneNodes(ctx).FinishReplacements(ctx, current)
	return current, err
}

// prepareEtcdChange runs the checks and the snapshots that precede the first step that may affect etcd.
func (p *planRun) prepareEtcdChange(ctx context.Context, out *Outcome) (err error) {
	var existing health.ControlPlane
	if rollout.ChangesEtcd(p.in.Plan) {
		existing, err = p.observe(ctx, p.in.Have())
		if err != nil {
			return fmt.Errorf("check etcd before changing it: %w", err)
		}
	}
	return p.execute(ctx, "rollout", rollout.BeforeEtcdChange(p.in.Cluster, existing), out)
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
