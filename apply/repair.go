package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// prepareGroups must run before any other work on groups. It removes the tags of failed (halted) rollouts that a commit or a
// confirmed retry has ended, and restores the boot files that match each group's launch template version. The boot files cannot
// wait for the group's step, which may be far off: no instance of the group could boot until then.
func (e *executor) prepareGroups(ctx context.Context) (repairs []Repair) {
	for group := range e.in.EndedHalts {
		if _, exists := e.in.Have().Get(group); !exists {
			continue
		}

		unmark := action.Unmark{Group: group.Name, Keys: []string{topology.TagHalted}}
		if err := e.do(ctx, unmark, &Outcome{}); err != nil {
			repairs = append(repairs, Repair{
				Remediation: action.Remediation{Verb: action.VerbClearMarks, Group: group, Reason: ReasonOf(err)},
				Err:         err,
			})
		}
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](e.in.Have()) {
		if group.HasMatchingBootConfig() || ctx.Err() != nil {
			continue
		}

		acted, err := e.resources.BootFiles.Restore(ctx, group)
		if err == nil && !acted {
			continue
		}

		reason := condition.Of(condition.BootFilesRestored, "group", group.Ref()).WithSubject(group.Ref())
		done := Repair{Remediation: action.Remediation{Verb: action.VerbRestore, Group: group.Ref(), Reason: reason}, Acted: acted}
		repairs = append(repairs, done.withError(err))
	}

	return append(repairs, e.verifyTemplates(ctx)...)
}

// repairGroups repairs the control plane, and then the workers.
func (e *executor) repairGroups(ctx context.Context, in input.Cluster) repairResult {
	ctx, cancel := detach(ctx)
	defer cancel()

	result := e.repairControlPlane(ctx, in)
	if in.Health.ReadOnly() {
		return result // no worker can join, be drained or be uncordoned
	}

	for _, group := range in.WorkerGroups() {
		group.Group = e.withAnswer(group.Group)
		remediation := e.requireImage(ctx, group.Group, remediateWorkers(group, in.Admit(admission.Repair, group.Ref).IsSet()))
		done := e.runRemediation(ctx, group.Group, remediation)
		result.add(group.Group, done)
	}

	if err := e.remover.Taint(ctx, in.ListNodesToAvoid()); err != nil {
		result.repairs = append(result.repairs, failedRelease(err))
	}
	return result
}

// repairControlPlane follows the remediation for each control-plane group. It terminates at most one node.
func (e *executor) repairControlPlane(ctx context.Context, in input.Cluster) (result repairResult) {
	for _, group := range in.ControlPlaneGroups() {
		group.Group = e.withAnswer(group.Group)
		remediation := e.requireImage(ctx, group.Group, remediateControlPlane(group))
		remediation = repair.ApplyGate(*in.Health, remediation, result.isTerminating)
		if remediation.Broken {
			result.broken = append(result.broken, group.Ref)
		}
		if !remediation.Broken || result.isTerminating {
			done := e.runRemediation(ctx, group.Group, remediation)
			result.add(group.Group, done)
			continue
		}

		done := e.replaceBrokenNode(ctx, in, group.Group, remediation)
		result.add(group.Group, done)
		if remediation.Verb == action.VerbTerminate {
			result.isTerminating = true
			result.blocked = condition.First(result.blocked, remediation.Reason.Prefix(group.Ref.String()+": "))
		}
	}

	nodes := e.controlPlane(ctx, in, result.broken)
	if err := nodes.ReturnToServiceExcept(ctx, *in.Health, topology.Ref{}); err != nil {
		result.repairs = append(result.repairs, failedRelease(err))
	}
	return result
}

// replaceBrokenNode also runs while the gate is closed: it then takes snapshots, or returns the node to service.
func (e *executor) replaceBrokenNode(ctx context.Context, in input.Cluster, group input.Group, remediation action.Remediation) Repair {
	e.logDecision("repair", group.Ref, string(remediation.Verb), remediation.Reason)

	record := repair.RecordTermination(group, remediation.Instance)
	result, err := e.controlPlane(ctx, in, nil).ReplaceBroken(ctx, *in.Health, group, remediation.Instance, record)
	if result.Acted {
		e.gate.MarkChanged()
	}

	done := Repair{Remediation: remediation, Acted: result.Acted}
	if condition.IsWait(err) && (remediation.Verb == action.VerbWait || result.Terminated) {
		return done // the remediation already explains the wait
	}
	return done.withError(err)
}

// runRemediation carries out any remediation, except the termination of a control-plane instance. Detaching a volume from a dead
// instance and rolling a launch template back affect no running instance, so they need no quorum check.
func (e *executor) runRemediation(ctx context.Context, group input.Group, remediation action.Remediation) Repair {
	e.logDecision("repair", group.Ref, string(remediation.Verb), remediation.Reason)

	var out Outcome
	err := group.Err
	switch remediation.Verb {
	case action.VerbRecordUnhealthy:
		mark := groupstatus.UnhealthyInstance{At: group.Now, Instance: remediation.Instance, Inconclusive: remediation.Inconclusive}
		err = e.do(ctx, action.Mark{Group: group.Ref.Name, Key: topology.TagUnhealthy, Value: mark}, &out)
	case action.VerbClearMarks:
		err = e.do(ctx, action.Unmark{Group: group.Ref.Name, Keys: repair.ListObsoleteMarks(group)}, &out)
	case action.VerbDetach, action.VerbForceDetach:
		err = e.detachVolume(e.withPermits(ctx, disruption.Recovery, disruption.Repair), remediation, &out)
	case action.VerbHalt:
		err = e.haltRollout(ctx, group, remediation, &out)
	case action.VerbResume:
		err = e.do(ctx, action.Unmark{Group: group.Ref.Name, Keys: []string{topology.TagHalted}}, &out)
	case action.VerbRollBackGroup:
		err = e.rollBackTemplate(ctx, group, &out)
	case action.VerbAbandonRollback:
		err = e.abandonRollback(ctx, group, &out)
	case action.VerbRollBackInstances:
		remove := action.RemoveWorkers{Group: group.Want, Reason: action.ForRollback, Instances: remediation.Workers}
		err = e.removeWorkers(ctx, remove, &out)
	case action.VerbTerminate:
		err = e.removeWorkers(ctx, repair.RemoveWorker(group, remediation.Instance), &out)
		if condition.WaitReason(err).Is(condition.InstanceReplaced) {
			err = nil // the repair itself reports the replacement
		}
	case action.VerbWait, action.VerbRestore, action.VerbGiveBack:
		// These are only reported.
	}
	return Repair{Remediation: remediation, Version: group.Version, Acted: out.Acted}.withError(err)
}

// detachVolume asks EC2 again first, because a running instance may still write to the volume.
func (e *executor) detachVolume(ctx context.Context, remediation action.Remediation, out *Outcome) error {
	state, _, err := e.reader.DescribeState(ctx, remediation.Instance)
	if err != nil {
		return fmt.Errorf("check that the instance has stopped: %w", err)
	}

	force := remediation.Verb == action.VerbForceDetach
	volume := actual.EtcdVolume{InstanceState: state, AttachedAt: remediation.AttachedAt}
	canDetach := volume.CanDetach
	if force {
		canDetach = volume.CanForceDetach
	}
	if !canDetach(e.cfg.Now()) {
		return condition.Wait(condition.Of(condition.VolumeKept, "state", state))
	}
	return e.do(ctx, action.DetachVolume{Volume: remediation.Volume, Instance: remediation.Instance, Force: force}, out)
}

func (e *executor) haltRollout(ctx context.Context, group input.Group, remediation action.Remediation, out *Outcome) error {
	if why := rollout.ExplainRefusal(group, remediation); why != "" {
		// The halt matters more than its explanation.
		_ = e.recorder.Update(ctx, func(s *rollout.State) { s.Record.RecordRefusal(group.Ref, why) })
	}

	mark := e.in.Rollout.Record.HaltMark(e.in.Cluster, group, remediation.Instance)
	mark.KeepsNodes = remediation.KeepsNodes
	return e.do(ctx, action.Mark{Group: group.Ref.Name, Key: topology.TagHalted, Value: mark}, out)
}

// withoutPlan returns an input in which no instance is about to be rolled.
func withoutPlan(in input.Cluster) input.Cluster {
	in.Plan = diff.Plan{}
	in.Dispositions = nil
	return in
}

// releasePins reports only failures. The calls change what no group launches, so they need no quorum check.
func (e *executor) releasePins(ctx context.Context) []Repair {
	ctx = e.withPermits(ctx, disruption.Recovery, disruption.Finish)
	if err := e.execute(ctx, "rollout", rollout.ReleasePins(e.in.Cluster), &Outcome{}); err != nil {
		return []Repair{newWait(condition.Of(condition.LeftToNext, "why", "a group is still pinned")).withError(err)}
	}
	return nil
}

// reportDeadNodes returns a wait for each dead control-plane node that is not replaced from the new launch template until a user
// confirms that.
func reportDeadNodes(in input.Cluster) (waits []Repair) {
	all := rollout.ListDeadNodes(in)
	if why := rollout.ExplainUpgradeInOutage(in); why.IsSet() && len(all) == 0 {
		return []Repair{newWait(why)}
	}

	// A replacement takes two reconciles. A user who is offered the next ID in between would overwrite the first.
	if slices.ContainsFunc(all, func(dead rollout.DeadNode) bool { return dead.Confirmation.Confirmed }) {
		return nil
	}

	for _, dead := range all {
		if why := dead.CheckConfirmed(); why.IsSet() {
			waits = append(waits, newWait(why))
		}
	}
	return waits
}

// A Repair is a problem of a group, and what this run did about it.
type Repair struct {
	action.Remediation
	// Version is the launch template version that the group had, if the repair is a remediation of that group.
	Version string
	// Acted reports that something was changed.
	Acted bool
	// Err is set if the repair has failed for a reason that waiting does not resolve.
	Err error
}

// withError returns the repair with err added to its reason. Only an error that is neither a wait nor a transient AWS error is
// also stored in Err.
func (done Repair) withError(err error) Repair {
	if err == nil {
		return done
	}

	wait, waits := errors.AsType[*condition.WaitError](err)
	if !waits && !awscall.IsTransient(err) {
		done.Err = err
	}

	switch {
	case waits && !done.Reason.IsSet():
		done.Reason = wait.Reason
	case waits && wait.Reason.Is(condition.DrainOverdue, condition.RemovalHalted, condition.DrainNeedsKubernetes): // an operator must act
		done.Reason = wait.Reason.WithSubject(done.Group).Prefix(done.Reason.String() + "; ")
	case waits:
		done.Reason = done.Reason.Suffix("; " + wait.Reason.String())
	case !done.Reason.IsSet():
		done.Reason = ReasonOf(err)
	default:
		done.Reason = done.Reason.Suffix("; " + awscall.Explain(err))
	}
	return done
}

// newWait returns a repair that only reports a condition.
func newWait(reason condition.Condition) Repair {
	return Repair{Remediation: action.Remediation{Verb: action.VerbWait, Reason: reason}}
}

// failedRelease returns the repair that reports a failure to return a node to service.
func failedRelease(err error) Repair {
	return newWait(condition.Of(condition.NodeNotGivenBack)).withError(err)
}

// A repairResult is what halts, rollbacks and repairs have done, and what that means for the plan.
type repairResult struct {
	repairs []Repair
	// blocked is why no group may roll in this reconcile.
	blocked condition.Condition
	// broken are the control-plane groups whose node is due to be terminated. isTerminating is set once the gate allows one.
	broken        []topology.Ref
	isTerminating bool
}

func (r *repairResult) add(g input.Group, done Repair) {
	if done.Verb == action.VerbHalt || g.Marks.IsHalted {
		r.blocked = condition.First(r.blocked, done.Reason)
	}

	if done.Err != nil || !isSilent(done.Remediation) {
		r.repairs = append(r.repairs, done)
	}
}

// isSilent reports whether the remediation is nothing to tell an operator about.
func isSilent(remediation action.Remediation) bool {
	return remediation.IsEmpty() || (remediation.Verb == action.VerbClearMarks && !remediation.Reason.IsSet())
}
