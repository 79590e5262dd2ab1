package apply

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/membership"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const memberReplacement = "member replacement"

// replaceMembers gives the etcd members of one control-plane node new volumes, in the stages of apply/etcd/member.go.
func (p *planRun) replaceMembers(ctx context.Context, replacement diff.MemberReplacement, out *Outcome) error {
	group := replacement.From.Ref()
	current, err := p.currentControlPlane(ctx)
	if err != nil {
		return err
	}
	if err := p.checkRunningEtcdManagers(ctx, current, group); err != nil {
		return err
	}

	nodes := p.controlPlaneNodes(ctx)
	if err := nodes.ReturnToServiceExcept(ctx, current, group); err != nil {
		return err
	}

	// A replacement is admitted once, before its node is taken out of service.
	blocker := condition.First(p.blocked, p.in.FindLostImage(replacement.From))
	if !blocker.IsSet() && current.Node(group).Leaving.IsZero() {
		err := p.execute(ctx, memberReplacement, etcd.AdmitReplacement(p.in.Plan, current, group), out)
		if err != nil && !condition.IsWait(err) {
			return err
		}
		blocker = condition.WaitReason(err)
	}

	removeMembers := func(ctx context.Context, removal node.Removal) error {
		return p.removeMembers(ctx, replacement, removal, out)
	}
	result, removeErr := nodes.Remove(ctx, current, replacement.From, blocker, removeMembers)
	out.Verdict = result.Verdict
	out.Acted = result.Acted

	ctx = disruption.WithPermits(ctx, p.gate.PermitGroupRestart)
	if result.Terminated {
		return p.execute(ctx, memberReplacement, etcd.AddMembers(p.in.Plan, replacement, p.resources.IDs()), out)
	}
	if err := p.execute(ctx, memberReplacement, etcd.RestartIfNeeded(replacement, result.Verdict), out); err != nil {
		return err
	}
	return removeErr
}

// checkRunningEtcdManagers returns an error if another control-plane node runs an etcd-manager that is too old for a member
// replacement. The plan cannot check this: a node that has not been rolled yet runs an older version than the one that its
// group's files in the state store now name.
func (e *executor) checkRunningEtcdManagers(ctx context.Context, current health.ControlPlane, leaving topology.Ref) error {
	for _, group := range topology.ControlPlaneGroups(e.in.Have()) {
		for _, instance := range topology.ActiveInstances(group.Ref(), e.in.Instances) {
			if group.Ref() == leaving || instance.Template == group.Template {
				continue
			}

			version := e.in.VersionOf(group.Ref(), current.AWS.Instances[instance.ID])
			if version == "" {
				return condition.Wait(resource.NotVisibleYet("instance " + instance.ID))
			}

			files, err := e.resources.BootFiles.Read(ctx, group.Name, version)
			if err != nil {
				return fmt.Errorf("read the boot files of %s: %w", instance.ID, err)
			}
			if refusal := membership.CheckEtcdManager(group.Tags[topology.TagGroup], files); refusal.IsSet() {
				return condition.Fail(refusal)
			}
		}
	}
	return nil
}

// removeMembers stops the group of a node that is out of service, terminates its instances, and retires its etcd volumes.
func (e *executor) removeMembers(ctx context.Context, replacement diff.MemberReplacement, removal node.Removal, out *Outcome) error {
	if err := e.execute(ctx, memberReplacement, etcd.StopGroup(replacement), out); err != nil {
		return err
	}

	// The group is read after it has stopped, so that an instance which it launched meanwhile is terminated too.
	stopped, err := e.reader.Group(ctx, replacement.From.Name)
	if err != nil {
		return fmt.Errorf("find the instances to terminate: %w", err)
	}
	if err := e.execute(ctx, memberReplacement, etcd.TerminateMembers(stopped, removal.Down), out); err != nil {
		return err
	}

	if err := removal.Confirm(ctx); err != nil {
		return err
	}
	return e.execute(ctx, memberReplacement, etcd.RetireVolumes(e.in.Cluster, replacement, stopped, e.cfg.Commit), out)
}

// cleanUpReplacedMembers disarms the alarms that replaced members have left behind, and terminates their instances. A failure
// is reported as a wait, because it is expected while a zone is down.
func (e *executor) cleanUpReplacedMembers(ctx context.Context) (repairs []Repair) {
	ctx, cancel := detach(ctx)
	defer cancel()

	report := func(reason condition.Condition, err error) {
		done := newWait(reason)
		done.Acted = err == nil
		if err != nil {
			done.Reason = reason.Suffix(": " + ReasonOf(err).String())
		}
		repairs = append(repairs, done)
	}

	client, canMaintain := e.cfg.Etcd.(Maintainer)
	for _, cluster := range e.in.Health.Etcd {
		if !cluster.OrphanedAlarm || !canMaintain || len(e.in.Facts.RetiredVolumes) == 0 {
			continue
		}
		err := e.cfg.CheckPause.Allow(ctx, disruption.Repair)
		if err == nil {
			err = client.DisarmOrphanedAlarms(ctx, e.in.Health.EndpointsOf(cluster.Name))
		}
		report(condition.Of(condition.AlarmOutlivesMember, "etcd", cluster.Name), err)
	}

	for _, stale := range etcd.ListStaleInstances(e.in.Cluster) {
		ctx := disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return e.gate.PermitStaleTermination(ctx, stale.Terminate.Instance)
		})
		out := &Outcome{Ref: topology.Ref{Kind: kindInstance, Name: stale.Terminate.Instance}}
		err := e.execute(ctx, memberReplacement, action.Do(stale.Terminate), out)
		if err != nil {
			// The report shows why the termination failed. The next reconcile tries both again.
			if err := e.execute(ctx, memberReplacement, stale.IfRefused, out); err != nil {
				e.in.Log.Warn("cannot detach the instance of a replaced etcd member", "instance", out.Ref.Name, "error", err)
			}
		}
		report(stale.Reason, err)
	}
	return repairs
}
