package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

const (
	// deadZoneWait is how long a restore waits for a node that may be in a zone that is down. It is
	// twice the time that a node normally takes to boot or to shut down.
	deadZoneWait = 4 * time.Minute
	// restoreOverdue is when a restore asks for an operator. The documented manual restore took 13 minutes.
	restoreOverdue = 30 * time.Minute
	// queuedFor is how long a queued restore may wait. It outlasts a lease and a drift interval; after that, the operator has moved on.
	queuedFor = 15 * time.Minute
)

// RestoreFinisher is [health.Prober.FinishRestore].
type RestoreFinisher func(ctx context.Context, main health.Cluster, sample keysample.Sample) (health.Restored, error)

// A restorer takes the restore of one run as far as it goes now.
type restorer struct {
	*run
	restore.Restore
	// recovered is set if etcd was found with quorum, and the restore was canceled for that.
	recovered *controlplane.Status
}

// runRestore is [Applier.Run] while a restore is in progress. Nothing is validated, repaired or drained, because there is no API.
// A pause does not stop it: the only safe point is its end.
func (r *run) runRestore(ctx context.Context, in Input) Report {
	s := restorer{run: r, Restore: in.Restore}
	report := Report{Recovering: true}
	phase := s.stopControlPlane
	if s.Phase == restore.Restoring {
		phase = s.startControlPlane
	}
	switch {
	case !r.proceeds():
	case s.Phase == restore.Restoring: // new instances get the templates of the commit, and a lost VPC is created again
		report.Outcomes = r.steps(ctx, in.Steps)
	case s.Phase == restore.Queued && !s.findSubnets():
		report.Outcomes = r.steps(ctx, slices.DeleteFunc(slices.Clone(in.Steps), func(step order.Step) bool { return !step.Prepares }))
	}
	out := Outcome{Ref: restore.Ref(r.applier.cluster), Effect: diff.Replace}
	var requests awsapi.Requests
	err := r.execute(awsapi.Collect(ctx, &requests), &out, func(ctx context.Context) (err error) {
		defer condition.Recover(&err)
		return phase(ctx, &out)
	})
	out.Requests, out.RequestCount = requests.All()
	out.Acted = out.RequestCount > 0
	out.settle(diff.Change{Ref: out.Ref, Effect: out.Effect}, err)
	if out.State == Done {
		report.Settling = []condition.Condition{out.Reason} // only the next plan shows which workers are to be replaced
	}
	if in.Progress != nil {
		in.Progress(out)
	}
	report.Outcomes = slices.Insert(report.Outcomes, 0, out)
	report.Status = s.recovered
	return report
}

func (s *restorer) withPermits(ctx context.Context) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return s.applier.checkPause.Issue(ctx, disruption.Restore, disruption.Finish, time.Now())
	})
}

// stopControlPlane is the phase [restore.Stopping].
func (s *restorer) stopControlPlane(ctx context.Context, _ *Outcome) error {
	ctx = s.withPermits(ctx)
	if err := s.dequeue(ctx); err != nil {
		return err
	}
	if err := s.checkBackupsExist(ctx); err != nil {
		return err
	}
	if err := s.terminateInstances(ctx); err != nil {
		return err
	}
	if err := s.retireVolumes(ctx); err != nil {
		return err
	}
	for _, b := range s.Backups {
		store, err := objectAt(b.Store)
		if err == nil {
			err = s.applier.boot.store.put(ctx, store.below(restore.CommandPath), s.Command(b), false)
		}
		if err != nil {
			return fmt.Errorf("write the restore command for etcd %s: %w", b.Etcd, err)
		}
	}
	s.Phase, s.Stopped = restore.Restoring, s.now()
	if err := s.in.SaveRestore(ctx, s.Restore); err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.RestoreStarting, "what", "the new etcd volumes"))
}

// dequeue returns nil once the restore can no longer be canceled.
func (s *restorer) dequeue(ctx context.Context) error {
	if s.Phase != restore.Queued {
		return nil
	}
	why, err := s.findReasonToCancel(ctx)
	if err != nil {
		return err
	}
	if why != "" {
		s.Phase = restore.Canceled
		return cmp.Or(s.in.SaveRestore(ctx, s.Restore), condition.Wait(condition.Of(condition.RestoreExpired, "why", why)))
	}
	if !s.findSubnets() {
		return condition.Wait(condition.Of(condition.RestoreStopping, "what", "the subnets in the new zones"))
	}
	if err := s.checkBackupsExist(ctx); err != nil {
		return err
	}
	s.Phase = restore.Stopping
	s.Started = s.now().Truncate(time.Second)
	return s.in.SaveRestore(ctx, s.Restore)
}

// findReasonToCancel checks the confirmation again, right before the first instance is terminated.
func (s *restorer) findReasonToCancel(ctx context.Context) (string, error) {
	action, printed, _ := restore.ParseID(s.Confirmation)
	if s.now().Sub(s.Started) > queuedFor || s.now().Sub(printed) > restore.ConfirmationTTL {
		return "it has waited for too long", nil
	}
	if action == confirm.Restore {
		status, err := s.control.Observe(ctx, s.in.Have)
		if err != nil {
			return "", err
		}
		if status.ClusterID("main") != "" {
			s.recovered = &status
			return "etcd has quorum again", nil
		}
	}
	err := s.applier.checkPause.Allow(ctx, disruption.Start)
	if disruption.IsPaused(err) || s.in.Paused.Code == condition.Paused {
		return "the cluster is paused", nil
	}
	return "", err
}

// findSubnets notes the subnets of the groups that move to other zones, so that moving them needs no manifests. It reports whether
// all of them exist.
func (s *restorer) findSubnets() bool {
	s.Groups = maps.Clone(s.Groups)
	for name, group := range s.Groups {
		have, exists := topology.Find[topology.AutoScalingGroup](s.in.Have, topology.AutoScalingGroup{Name: name}.Ref())
		if !exists || slices.Equal(have.Zones, group.Zones) {
			continue
		}
		group.SubnetIDs = nil
		for _, subnet := range group.Subnets {
			id, exists := s.known().ID(subnet)
			if !exists {
				return false
			}
			group.SubnetIDs = append(group.SubnetIDs, id)
		}
		s.Groups[name] = group
	}
	return true
}

// checkBackupsExist is for a restore that is resumed: etcd-manager or a lifecycle rule may have removed a backup since it was verified.
func (s *restorer) checkBackupsExist(ctx context.Context) error {
	for _, b := range s.Backups {
		store, err := objectAt(b.Store)
		if err != nil {
			return err
		}
		objects, err := s.applier.boot.store.names(ctx, store.below(b.Name))
		if err != nil {
			return err
		}
		if len(objects) < 2 { // the data and its metadata
			return condition.Wait(condition.Of(condition.RestoreBackupGone, "backup", b.Name, "etcd", b.Etcd))
		}
	}
	return nil
}

// terminateInstances returns nil once no etcd-manager can execute a command.
func (s *restorer) terminateInstances(ctx context.Context) error {
	var left []string
	for _, group := range topology.Of[topology.AutoScalingGroup](s.in.Have) {
		if !group.Role.ServesAPI() {
			continue
		}
		if err := (&stop{run: s.run}).scaleToZero(ctx, group); err != nil {
			return err
		}
		live, err := s.applier.groups.live(ctx, group)
		if err != nil {
			return err
		}
		if aws.ToInt32(live.DesiredCapacity) > 0 || len(counting(live)) > 0 { // EC2 may not list a new instance yet
			left = append(left, group.Name)
		}
	}
	instances, err := s.listInstances(ctx)
	if err != nil {
		return err
	}
	running, err := s.terminateAll(ctx, instances, s.Started)
	if left = append(left, running...); err != nil || len(left) == 0 {
		return err
	}
	return s.wait(condition.Of(condition.RestoreStopping, "what", printable.Some(left, 3, ", ")), s.Started)
}

// listInstances finds control-plane and API server instances by their tags, so that detached ones count, too.
func (s *restorer) listInstances(ctx context.Context) ([]ec2types.Instance, error) {
	return awsapi.Instances(ctx, s.applier.clients.EC2, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, s.applier.cluster),
		awsapi.Filter("tag-key", topology.TagRoleControl, topology.TagRoleMaster, topology.TagRoleAPI),
		awsapi.Filter("instance-state-name", "pending", "running", "stopping", "stopped", "shutting-down"),
	}})
}

// retireVolumes snapshots and retires every etcd volume, and returns nil once AWS lists none. No volume is reused: etcd-manager
// restores as soon as a majority is up, and never adds a member that arrives later with the old data.
func (s *restorer) retireVolumes(ctx context.Context) error {
	volumes := topology.EtcdVolumes(s.in.Have)
	if len(volumes) == 0 {
		return s.confirmRetired(ctx)
	}
	var names []string
	for _, v := range volumes {
		id := s.in.Bindings[v.Ref()]
		if err := s.snapshot(ctx, v, id); err != nil {
			return err
		}
		if err := s.applier.retireEtcdVolume(ctx, id, v, "replaced by the restore of "+s.Backups[0].Name, nil); err != nil {
			return err
		}
		names = append(names, id)
	}
	return s.wait(condition.Of(condition.RestoreStopping, "what", "the retirement of "+printable.Some(names, 3, ", ")), s.Started)
}

// confirmRetired asks for each old volume by its ID, because a list can be wrongly empty.
func (s *restorer) confirmRetired(ctx context.Context) error {
	for _, id := range s.OldVolumes {
		out, err := s.applier.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{id}})
		if awsapi.Code(err) == "InvalidVolume.NotFound" {
			continue
		}
		if err != nil {
			return err
		}
		if slices.ContainsFunc(out.Volumes, func(v ec2types.Volume) bool {
			usable := v.State == ec2types.VolumeStateAvailable || v.State == ec2types.VolumeStateInUse
			return usable && !topology.IsRetiredVolume(snapshotTags(v.Tags))
		}) {
			return s.wait(condition.Of(condition.RestoreStopping, "what", "the retirement of "+id), s.Started)
		}
	}
	return nil
}

// snapshot starts a snapshot, and does not wait for it: the volume is kept, too. For the same reason it gives up after a while.
func (s *restorer) snapshot(ctx context.Context, v topology.Volume, id string) error {
	taken, err := s.control.Writer.Backups(ctx, map[string]string{id: v.EtcdCluster})
	if err == nil && (len(taken) == 0 || taken[0].Begun.Before(s.Started)) {
		err = s.control.Writer.BackUp(ctx, controlplane.Member{Etcd: v.EtcdCluster, Name: v.Member, Volume: v.Ref()}, controlplane.Volume{ID: id, Tags: v.Tags})
	}
	if s.now().Sub(s.Started) > 2*deadZoneWait {
		return nil
	}
	return err
}

// startControlPlane is the phase [restore.Restoring]. A zone that is down fails some of its calls, and does not hold up the others.
func (s *restorer) startControlPlane(ctx context.Context, out *Outcome) error {
	if !s.Fence.At.IsZero() {
		return s.finish(ctx, out) // the next plan creates the volumes that are missing now
	}
	missing, volumesErr := s.createVolumes(ctx)
	startErr := errors.Join(volumesErr, s.startGroups(ctx))
	var pending []string
	for _, b := range s.Backups {
		store, _ := objectAt(b.Store) // the command was written there
		commands, err := s.applier.boot.store.names(ctx, store.below(path.Dir(restore.CommandPath)))
		if err != nil {
			return err
		}
		if len(commands) > 0 {
			pending = append(pending, b.Etcd)
		}
	}
	if len(pending) == 0 {
		return s.finish(ctx, out)
	}
	if err := cmp.Or(s.checkBackupsExist(ctx), startErr); err != nil {
		return err
	}
	if missing != "" {
		return s.wait(condition.Of(condition.RestoreStarting, "what", missing), s.Stopped)
	}
	return s.wait(condition.Of(condition.RestoreRunning, "etcd", strings.Join(pending, " and ")), s.Stopped)
}

// createVolumes gives the first member of each etcd cluster its volume before the others. missing says what is waited for.
//
// Its etcd-manager then leads from the start, and is the one that restores.
func (s *restorer) createVolumes(ctx context.Context) (missing string, err error) {
	creator := s.applier.env
	creator.commit = s.Confirmation // the client tokens must not depend on which commit resumes the restore
	for _, b := range s.Backups {
		members := s.Members(b.Etcd)
		if len(s.missingVolumes(members[1:])) == len(members[1:]) {
			ready, attachErr := s.isAttachedOrOverdue(ctx, members[0])
			if err = errors.Join(err, attachErr); !ready {
				members, missing = members[:1], "the control-plane node in "+members[0].Zone
			}
		}
		for _, v := range s.missingVolumes(members) {
			_, createErr := creator.volumes().create(ctx, v, s.known())
			err, missing = errors.Join(err, createErr), cmp.Or(missing, "the new etcd volumes")
		}
	}
	return missing, err
}

func (s *restorer) missingVolumes(volumes []topology.Volume) []topology.Volume {
	return slices.DeleteFunc(slices.Clone(volumes), func(v topology.Volume) bool { _, exists := s.in.Have.Get(v.Ref()); return exists })
}

// isAttachedOrOverdue reports that an etcd-manager has attached the volume, or that other nodes have been up for long without it.
func (s *restorer) isAttachedOrOverdue(ctx context.Context, v topology.Volume) (bool, error) {
	if slices.ContainsFunc(s.in.Instances, func(m topology.Instance) bool {
		return m.Role == topology.ControlPlane && !m.Gone() && s.now().Sub(m.Launched) > deadZoneWait
	}) {
		return true, nil
	}
	found, err := reader{ec2: s.applier.clients.EC2, repairer: repairer{ids: s.known}}.volumes(ctx, []topology.Ref{v.Ref()})
	return len(found[v.Ref()].Attachments) > 0, err
}

// startGroups gives the groups their zones and their sizes. The plan does that too, but it may be blocked, or there may be none.
func (s *restorer) startGroups(ctx context.Context) (err error) {
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		want := s.Groups[name]
		group, exists := topology.Find[topology.AutoScalingGroup](s.in.Have, topology.AutoScalingGroup{Name: name}.Ref())
		moves := len(want.SubnetIDs) > 0 && !slices.Equal(group.Zones, want.Zones)
		if !exists || group.Min >= want.Min && !moves {
			continue
		}
		in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &name, MinSize: aws.Int32(int32(want.Min))}
		if group.Max < want.Min {
			in.MaxSize = in.MinSize
		}
		if moves {
			in.VPCZoneIdentifier = aws.String(strings.Join(want.SubnetIDs, ","))
		}
		_, startErr := s.applier.groups.api.UpdateAutoScalingGroup(s.withPermits(ctx), in)
		err = errors.Join(err, settling(startErr, groupBusy))
	}
	return err
}

// wait hands the wait to an operator once the phase is overdue.
func (s *restorer) wait(why condition.Condition, since time.Time) error {
	if s.now().Sub(since) > restoreOverdue {
		why = condition.Of(condition.RestoreOverdue, "for", restoreOverdue, "why", why)
	}
	return condition.Wait(why.Begun(since))
}
