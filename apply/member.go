package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// replaceMembers gives the etcd members of one control-plane node new, empty volumes (ADR 46). The step of the node's first
// volume does that for all of them:
//
//  1. The node is taken out of service behind the gate.
//  2. Its group is set to zero, and its instance is terminated.
//  3. The volumes are retired. Until here a revert of the commit brings the old members back.
//  4. New volumes are created, and the group, or its successor, launches an instance.
//
// After a crash before 3 the next plan has the same step. After 3 it has the creations and changes that are left.
func (r *run) replaceMembers(ctx context.Context, m diff.MemberReplacement, out *Outcome) error {
	if err := r.checkBootedManagers(ctx, m.From.Ref()); err != nil {
		return err
	}
	volumes, removed := r.in.Plan.ReplacedVolumes(m.From.Ref()), false
	result, err := r.control.RemoveNode(ctx, m.From, func(ctx context.Context, removal controlplane.Removal) error {
		err := r.removeMembers(ctx, m.From, volumes, removal)
		removed = err == nil
		return err
	})
	out.Verdict, out.Acted = result.Verdict, result.Acted
	if !removed {
		if m.From.Min == 0 && result.Verdict != nil && result.Verdict.Answer != quorum.Proceed {
			// An earlier attempt stopped half way, and now the members may be needed for quorum.
			out.Acted = true
			return cmp.Or(r.resize(ctx, m.From, m.From.Subnets), err)
		}
		return err
	}
	if err := r.addMembers(ctx, m, volumes); err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.MemberRejoins, "from", m.From.Zones[0], "to", m.To.Zones[0]))
}

// checkBootedManagers covers what the plan cannot see: a node that has yet to be rolled runs an older etcd-manager than its
// group's files name.
func (r *run) checkBootedManagers(ctx context.Context, leaving topology.Ref) error {
	for _, group := range topology.ControlPlaneGroups(r.in.Have) {
		for _, m := range topology.Members(group.Ref(), r.in.Instances) {
			if group.Ref() == leaving || m.Template == group.Template {
				continue
			}
			running, err := reader{autoScalingGroups: r.applier.groups, ec2: r.applier.clients.EC2}.instances(ctx)
			if err != nil {
				return err
			}
			if running[m.ID].Version == "" {
				return condition.Wait(notShown("instance " + m.ID))
			}
			files, err := r.applier.boot.read(ctx, r.known(), group.Name, running[m.ID].Version)
			if err != nil {
				return err
			}
			if refusal := diff.CheckEtcdManager(group.Tags[topology.TagGroup], files); refusal.Code != "" {
				return condition.Fail(refusal)
			}
		}
	}
	return nil
}

func (r *run) removeMembers(ctx context.Context, group topology.AutoScalingGroup, volumes []diff.Change, removal controlplane.Removal) error {
	groups := r.applier.groups
	_, err := groups.api.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &group.Name, MinSize: aws.Int32(0), DesiredCapacity: aws.Int32(0),
	})
	if err != nil {
		return settling(err, groupBusy)
	}
	live, err := groups.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	var ids []string
	for _, i := range live.Instances {
		ids = append(ids, i.ID)
		// In a dead zone this may fail for hours. terminateStale goes on with it.
		if err := r.terminateNow(ctx, group.Name, i); err != nil && !removal.Down {
			return err
		}
	}
	if err := removal.Confirm(ctx); err != nil {
		return err
	}
	for _, c := range volumes {
		old, _ := c.Have.(topology.Volume)
		id, err := idOf(r.in.Bindings, c.Ref)
		if err != nil {
			return err
		}
		reason := fmt.Sprintf("member %s was replaced by commit %.10s", old.Member, r.applier.commit)
		if err := r.applier.retireEtcdVolume(ctx, id, old, reason, topology.Tags{topology.TagRetiredInstance: strings.Join(ids, " ")}); err != nil {
			return err
		}
	}
	return nil
}

// terminateNow terminates an instance without waiting for lifecycle hooks, during which its members would go on running.
func (r *run) terminateNow(ctx context.Context, group string, i controlplane.GroupInstance) error {
	var err error
	if group != "" && repair.Counts(i.Lifecycle) {
		err = r.applier.groups.Terminate(ctx, i.ID)
	}
	ended := r.applier.groups.end(ctx, i.ID)
	if ended == nil {
		return nil // its group notices that
	}
	return errors.Join(ended, err)
}

// addMembers does in the same step what the next plan would ask for, so that a pause or the end of a maintenance window does
// not leave the control plane a node short.
func (r *run) addMembers(ctx context.Context, m diff.MemberReplacement, volumes []diff.Change) error {
	for _, c := range volumes {
		if err := r.create(ctx, diff.Change{Ref: c.Ref, Effect: diff.Create, Want: c.Want}); err != nil {
			return err
		}
	}
	if m.To.Name == m.From.Name {
		return r.resize(ctx, m.From, m.To.Subnets)
	}
	return r.createWithBootFiles(ctx, diff.Change{Ref: m.To.Ref(), Effect: diff.Create, Want: m.To})
}

// resize has a group that was set to zero launch one instance in the subnets, from the template that is known to work.
func (r *run) resize(ctx context.Context, group topology.AutoScalingGroup, subnets []topology.Ref) error {
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group.Name, MinSize: aws.Int32(1)}
	if !slices.Equal(subnets, group.Subnets) {
		known := r.known()
		if err := allKnown(known, subnets); err != nil {
			return err
		}
		in.VPCZoneIdentifier = aws.String(strings.Join(task[topology.AutoScalingGroup]{ids: known}.idsOf(subnets), ","))
	}
	_, err := r.applier.groups.api.UpdateAutoScalingGroup(r.withPermitsWithout(ctx, ""), in)
	return settling(err, groupBusy)
}

func (r *run) withPermitsWithout(ctx context.Context, instance string) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return r.control.PermitStale(ctx, instance)
	})
}

// finishMemberReplacements removes what outlives a replaced member: its alarm, and an instance that AWS could not terminate.
func (r *run) finishMemberReplacements(ctx context.Context) []controlplane.Repair {
	if len(r.in.RetiredVolumes) == 0 {
		return nil
	}
	repairs := r.control.DisarmOrphanedAlarms(ctx, *r.control.Seen())
	for _, m := range r.in.Instances {
		stale := slices.ContainsFunc(r.in.RetiredVolumes, func(v topology.RetiredVolume) bool { return slices.Contains(strings.Fields(v.Instance), m.ID) })
		if stale && m.State != "shutting-down" {
			repairs = append(repairs, r.terminateStale(ctx, m))
		}
	}
	return repairs
}

// terminateStale only waits if AWS refuses: that is to be expected while a zone is down.
func (r *run) terminateStale(ctx context.Context, m topology.Instance) controlplane.Repair {
	ctx = r.withPermitsWithout(ctx, m.ID)
	reason := condition.Of(condition.StaleInstance, "instance", m.ID, "zone", m.Zone)
	err := r.terminateNow(ctx, m.Group.Name, controlplane.GroupInstance{ID: m.ID, Lifecycle: m.Lifecycle})
	if err != nil {
		reason = reason.Suffix(": " + ReasonOf(err).String())
	}
	if _, wanted := r.in.Want.Get(m.Group); err != nil && wanted && repair.Counts(m.Lifecycle) {
		// Its group launches no successor while it counts this one. If that fails too, the next reconcile tries again.
		_, _ = r.applier.groups.api.DetachInstances(ctx, &autoscaling.DetachInstancesInput{
			AutoScalingGroupName: &m.Group.Name, InstanceIds: []string{m.ID}, ShouldDecrementDesiredCapacity: aws.Bool(false),
		})
	}
	r.control.Changed()
	return controlplane.Repair{Advice: repair.Advice{Verb: repair.Wait, Instance: m.ID, Reason: reason}, Acted: err == nil}
}
