package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// execute logs a decision about out.Ref, and carries it out. It returns nil, a [*condition.WaitError] or a failure.
func (e *executor) execute(ctx context.Context, operation string, decision action.Decision, out *Outcome) error {
	e.logDecision(operation, out.Ref, decision.String(), condition.First(decision.Failure, decision.Wait))
	if err := e.doAll(ctx, decision.Actions, out); err != nil {
		return err
	}
	return decision.Err()
}

func (e *executor) logDecision(operation string, subject any, actions string, reason condition.Condition) {
	if actions != "" || reason.IsSet() {
		e.in.Log.Debug("decision", "operation", operation, "subject", subject, "actions", actions, "reason", reason.String())
	}
}

// doAll carries out the actions in order, until one fails.
func (e *executor) doAll(ctx context.Context, actions []action.Action, out *Outcome) error {
	for _, a := range actions {
		if err := e.do(ctx, a, out); err != nil {
			return err
		}
	}
	return nil
}

// do carries out one action, and sets out.Acted unless that is only a check.
func (e *executor) do(ctx context.Context, a action.Action, out *Outcome) error {
	switch a := a.(type) {
	case action.Each:
		var errs []error
		for _, each := range a {
			errs = append(errs, e.do(ctx, each, out))
		}
		return errors.Join(errs...)
	case action.BestEffort:
		_ = e.do(ctx, action.Each(a), out) // the log of AWS writes has the failures
		return nil
	case action.CheckPause:
		return e.cfg.CheckPause.Allow(ctx, disruption.Start)
	case action.ConfirmCommit:
		if e.in.ConfirmCommit == nil {
			return nil
		}
		return e.in.ConfirmCommit(ctx)
	case action.CheckGate:
		_, err := e.gate.PermitChange(ctx, a.Group, a.What)
		return err
	case action.AwaitTakeover:
		return e.resources.Takeovers.Check(ctx, resource.Takeover{Step: a.Step, Plan: e.in.Plan, Want: e.in.Want})
	case action.AwaitCapacity:
		var wait condition.Condition
		err := e.recorder.Update(ctx, func(s *rollout.State) { wait = s.Removals.RequestCapacityForDeletion(a.Group) })
		return cmp.Or(err, condition.WaitIdle(wait))
	case action.Update:
		if len(a.Change.ListDetachments()) > 0 {
			return e.detachWorkers(ctx, a, out)
		}
	case action.AwaitVolumeGrowth:
		return e.resources.CheckVolumeGrowth(ctx, a.Change, e.in.Have())
	}
	return e.doWrite(ctx, a, out)
}

// doWrite carries out an action that changes AWS, unless that would repeat a write which has not taken effect.
func (e *executor) doWrite(ctx context.Context, a action.Action, out *Outcome) error {
	var wait condition.Condition
	e.status.use(func(r *statusRecorder) { wait = r.backstops.AdmitWrite(e.in.Cluster, a) })
	if wait.IsSet() {
		return condition.WaitIdle(condition.First(e.in.Limits.Stopped[out.Ref], wait))
	}

	if err := e.status.forgetBefore(ctx, a); err != nil {
		return err
	}

	// The gate is told before the change is made, because other steps run concurrently.
	out.Acted = true
	e.gate.MarkChanged()
	if err := e.write(ctx, a); err != nil {
		return err
	}

	e.status.use(func(r *statusRecorder) { r.backstops.CountWrite(e.in.Cluster, a, e.resources.IDs(), e.cfg.Now()) })
	switch a := a.(type) {
	case action.Update:
		e.updated.Store(a.Change.Ref, true)
	case action.WriteTemplate:
		e.updated.Store(a.Template.Ref, true)
	case action.Mark:
		e.status.rememberMark(topology.AutoScalingGroup{Name: a.Group}.Ref(), a.Key, a.Value.String())
	case action.Protect:
		e.status.rememberProtections(topology.AutoScalingGroup{Name: a.Group}.Ref(), groupstatus.Protections{ScaleIn: a.Instances})
	}
	return nil
}

// changeResource makes the AWS calls of an action. It passes actions on groups and their templates on to [executor.changeGroup].
func (e *executor) changeResource(ctx context.Context, a action.Action) error {
	resources := e.resources

	switch a := a.(type) {
	case action.Create:
		wanted, err := e.withRestoredSettings(ctx, a.Resource)
		if err != nil {
			return err
		}
		return resources.Create(ctx, wanted)
	case action.Update:
		return resources.Update(ctx, a.Change)
	case action.Delete:
		if err := e.remover.DeregisterAllInstances(ctx, a.Resource.Ref()); err != nil {
			return wrap(err, "deregister its instances")
		}
		return resources.Delete(ctx, a.Resource)
	case action.FinishTakeover:
		return resources.Takeovers.Finish(ctx, resource.Takeover{Step: a.Step, Plan: e.in.Plan, Want: e.in.Want})
	case action.PutObject:
		return wrap(resources.PutObject(ctx, a.Store, a.Path, a.Content), "write %s/%s", a.Store, a.Path)
	case action.RotateKeys:
		return e.cfg.RotateKeys(ctx, a.Write)
	case action.TagInstance:
		return wrap(resources.Groups.TagInstance(ctx, a.Instance, a.Key, a.Value), "tag %s with %s", a.Instance, a.Key)
	case action.UntagInstance:
		return wrap(resources.Groups.UntagInstance(ctx, a.Instance, a.Key), "remove the tag %s from %s", a.Key, a.Instance)
	case action.Retag:
		return wrap(resources.Retag(ctx, a.IDs, a.Tags), "change the tags of %s", printable.JoinFirst(a.IDs, 1, ", "))
	case action.LabelNode:
		return e.cfg.Kubernetes.SetLabels(ctx, a.Node, a.Labels.Set, a.Labels.Remove)
	case action.EvictPod:
		return e.cfg.Kubernetes.Evict(ctx, a.Pod)
	case action.CreateVolume:
		return wrap(resources.CreateVolume(ctx, a.Volume, a.Token, a.Spare), "create %s", a.Volume.Ref())
	case action.DeleteSpareVolume:
		return wrap(resources.DeleteSpareVolume(ctx, a.ID), "delete the spare volume %s", a.ID)
	case action.RetireVolume:
		return wrap(resources.RetireVolume(ctx, a.ID, a.Volume, a.Reason, a.Tags), "retire %s", a.ID)
	case action.DeleteVolume:
		return resources.DeleteVolume(ctx, a.Volume)
	case action.DetachVolume:
		return wrap(resources.DetachVolume(ctx, a.Volume, a.Instance, a.Force), "detach %s from %s", a.Volume, a.Instance)
	case action.Snapshot:
		return wrap(resources.Snapshots.BackUp(ctx, a.Etcd, a.Member, a.Volume), "snapshot %s of etcd %s", a.Volume.ID, a.Etcd)
	case action.PruneSnapshots:
		return resources.Snapshots.Prune(ctx, a.Snapshots, a.Etcd)
	}
	return e.changeGroup(ctx, a)
}

func (e *executor) changeGroup(ctx context.Context, a action.Action) error {
	resources := e.resources
	undrained := e.remover.WithoutDrain()

	switch a := a.(type) {
	case action.Mark:
		return wrap(resources.Groups.SetMark(ctx, a.Group, a.Key, a.Value.String()), "tag %s with %s", a.Group, a.Key)
	case action.Unmark:
		return wrap(resources.Groups.Unmark(ctx, a.Group, a.Keys), "remove the tags %s from %s", strings.Join(a.Keys, ", "), a.Group)
	case action.StartGroup:
		return wrap(resources.Groups.SetMinSize(ctx, a.Group, a.Min, a.SubnetIDs), "start %s", a.Group.Name)
	case action.DeleteWorkers:
		return e.remover.DeleteEmptyGroup(ctx, a.Group)
	case action.RaiseSurge:
		return wrap(e.remover.RaiseSurge(ctx, a.Group, a.Count), "launch the surge")
	case action.TrimSurge:
		return wrap(e.remover.TrimSurge(ctx, a.Group), "take back the surge of %s", a.Group.Name)
	case action.Protect:
		return wrap(e.remover.Protect(ctx, a.Group, a.Instances), "protect the instances of %s from scale-in", a.Group)
	case action.Unprotect:
		return wrap(e.remover.Unprotect(ctx, a.Group, a.Instances), "remove the scale-in protection in %s", a.Group)
	case action.DrainForStop:
		return wrap(e.remover.DrainForStop(ctx, a.Group), "drain %s", a.Group.Name)
	case action.Terminate:
		if a.InGroup {
			return wrap(undrained.TerminateInGroup(ctx, a.Instance), "terminate %s", a.Instance)
		}
		return wrap(undrained.Terminate(ctx, a.Instance), "terminate %s", a.Instance)
	case action.DetachInstance:
		return wrap(undrained.Detach(ctx, a.Group, a.Instance), "detach %s from %s", a.Instance, a.Group)
	case action.SetDesiredToZero:
		return wrap(undrained.SetDesiredToZero(ctx, a.Group), "scale %s to zero", a.Group)
	case action.ScaleToZero:
		return wrap(undrained.ScaleToZero(ctx, a.Group, a.Max), "scale %s to zero", a.Group.Name)
	case action.DeleteGroup:
		return undrained.DeleteGroup(ctx, a.Group)
	}
	return e.changeTemplate(ctx, a)
}

func (e *executor) changeTemplate(ctx context.Context, a action.Action) error {
	resources := e.resources

	switch a := a.(type) {
	case action.ArchiveBootFiles:
		return wrap(resources.BootFiles.Archive(ctx, a.Group, a.Version), "keep version %s for a rollback", a.Version)
	case action.ArchiveSharedFiles:
		err := resources.BootFiles.ArchiveShared(ctx, a.Group, a.Version, a.BootHash, a.Files)
		return wrap(err, "keep the shared boot files of %s for a rollback", a.Group)
	case action.ArchiveLaunchSettings:
		return wrap(resources.ArchiveLaunchSettings(ctx, a.Group, a.Settings), "keep the settings of %s for a rollback", a.Group)
	case action.CorrectBootFiles:
		return wrap(resources.BootFiles.CorrectDrift(ctx, a.Change), "correct drift")
	case action.WriteTemplate:
		return wrap(resources.WriteTemplate(ctx, a.Group, a.Template), "write %s", a.Template.Ref)
	case action.CopyTemplate:
		group, _ := topology.Find[topology.AutoScalingGroup](e.in.Have(), topology.AutoScalingGroup{Name: a.Group}.Ref())
		return wrap(e.copyTemplate(ctx, group, a.Version), "roll %s back to version %s", a.Group, a.Version)
	case action.VerifyTemplate:
		return resources.VerifyTemplate(ctx, a.Group, a.Settings, a.Fields)
	case action.FollowLatest:
		return wrap(resources.FollowLatest(ctx, a.Group), "let %s follow $Latest", a.Group.Name)
	case action.Unpin:
		return wrap(resources.Groups.Unpin(ctx, a.Group), "let %s follow $Latest", a.Group)
	}
	return fmt.Errorf("unknown action %T", a)
}

// wrap says what was being done when err happened. A step's own effect and resource are added by [Outcome.setState].
func wrap(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}
