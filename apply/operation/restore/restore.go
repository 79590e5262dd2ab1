// Package restore restores etcd from a backup.
//
// It continues the recorded restore; see apply/restore and ADRs 44 and 51. Nothing is validated, repaired or drained
// meanwhile, because there is no Kubernetes API. A pause does not stop a restore that has started: the cluster works again only
// when it ends.
package restore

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

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

const (
	// deadZoneWait is how long a restore waits for a node that may be in a zone that is down. It is
	// twice the time that a node normally takes to boot or to shut down.
	deadZoneWait = 4 * time.Minute
	// restoreOverdue is how long a phase may take before an operator is asked to step in. The documented manual restore took
	// 13 minutes.
	restoreOverdue = 30 * time.Minute
	// maxQueueTime is how long a restore may stay queued. That is long enough for another process's lock on the cluster to
	// expire, and for the next periodic reconcile to begin. After that, the operator probably no longer expects the restore.
	maxQueueTime = 15 * time.Minute
)

// Operation restores etcd.
type Operation struct{ *scope.Scope }

// A restorer advances a copy of the restore record as far as is possible in one reconcile.
type restorer struct {
	*scope.Scope
	restore.Restore
	// recovered is set if the restore was canceled because etcd has quorum again.
	recovered *controlplane.Status
}

// Run advances the restore that is in progress. It then returns true, so that no other operation runs. Without such a restore it
// does nothing.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	if !o.Restore.InProgress() {
		return false
	}
	s := restorer{Scope: o.Scope, Restore: o.Restore}
	phase := s.stopControlPlane
	if s.Phase == restore.Restoring {
		phase = s.startControlPlane
	}
	switch {
	case !o.AppliesPlan():
	case s.Phase == restore.Restoring: // new instances get the templates of the commit, and a lost VPC is created again
		report.Outcomes = o.RunSteps(ctx, o.Steps)
	case s.Phase == restore.Queued && !s.resolveSubnets():
		report.Outcomes = o.RunSteps(ctx, slices.DeleteFunc(slices.Clone(o.Steps), func(next order.Step) bool { return !next.Prepares }))
	}
	out := o.Runner.RunOne(ctx, restore.Ref(o.Config.Cluster), diff.Replace, phase)
	if out.State == step.Done {
		report.NotReady = []condition.Condition{out.Reason} // only the next plan shows which workers are to be replaced
	}
	o.Progress(out)
	report.Outcomes = slices.Insert(report.Outcomes, 0, out)
	report.Status = s.recovered
	report.Recovering = true
	return true
}

func (s *restorer) withPermits(ctx context.Context) context.Context {
	return s.WithPermits(ctx, disruption.Restore, disruption.Finish)
}

// stopControlPlane runs the phase [restore.Stopping]. It terminates the control plane, retires the etcd volumes (retags them, so
// that etcd-manager ignores them), and writes the restore commands for etcd-manager.
func (s *restorer) stopControlPlane(ctx context.Context, _ *step.Outcome) error {
	ctx = s.withPermits(ctx)
	if err := s.startIfQueued(ctx); err != nil {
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
		if err := s.Resources.PutObject(ctx, b.Store, restore.CommandPath, s.Command(b)); err != nil {
			return fmt.Errorf("write the restore command for etcd %s: %w", b.Etcd, err)
		}
	}
	s.Phase = restore.Restoring
	s.Stopped = s.Now()
	if err := s.SaveRestore(ctx, s.Restore); err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.RestoreStarting, "what", "the new etcd volumes"))
}

// startIfQueued moves a queued restore to the phase [restore.Stopping], or cancels it. It returns nil once the restore can no
// longer be canceled.
func (s *restorer) startIfQueued(ctx context.Context) error {
	if s.Phase != restore.Queued {
		return nil
	}
	why, err := s.findReasonToCancel(ctx)
	if err != nil {
		return err
	}
	if why != "" {
		s.Phase = restore.Canceled
		if err := s.SaveRestore(ctx, s.Restore); err != nil {
			return err
		}
		return condition.Wait(condition.Of(condition.RestoreExpired, "why", why))
	}
	if !s.resolveSubnets() {
		return condition.Wait(condition.Of(condition.RestoreStopping, "what", "the subnets in the new zones"))
	}
	if err := s.checkBackupsExist(ctx); err != nil {
		return err
	}
	s.Phase = restore.Stopping
	s.Started = s.Now().Truncate(time.Second)
	return s.SaveRestore(ctx, s.Restore)
}

// findReasonToCancel returns why a queued restore must not start, or "" if it may. It checks again that the operator's
// confirmation still applies, right before the first instance is terminated.
func (s *restorer) findReasonToCancel(ctx context.Context) (string, error) {
	action, issuedAt, _ := restore.ParseID(s.Confirmation)
	if s.Now().Sub(s.Started) > maxQueueTime || s.Now().Sub(issuedAt) > restore.ConfirmationTTL {
		return "it has waited for too long", nil
	}
	if action == confirm.Restore {
		status, err := s.ControlPlane.Observe(ctx, s.Have)
		if err != nil {
			return "", err
		}
		if status.ClusterID("main") != "" {
			s.recovered = &status
			return "etcd has quorum again", nil
		}
	}
	err := s.CheckPause(ctx, disruption.Start)
	if disruption.IsPaused(err) || s.Paused.Code == condition.Paused {
		return "the cluster is paused", nil
	}
	return "", err
}

// resolveSubnets records the subnet IDs of the groups that move to other zones, so that moving them later needs no manifests.
// It reports whether all those subnets exist.
func (s *restorer) resolveSubnets() bool {
	s.Groups = maps.Clone(s.Groups)
	for name, group := range s.Groups {
		have, exists := topology.Find[topology.AutoScalingGroup](s.Have, topology.AutoScalingGroup{Name: name}.Ref())
		if !exists || slices.Equal(have.Zones, group.Zones) {
			continue
		}
		group.SubnetIDs = nil
		for _, subnet := range group.Subnets {
			id, exists := s.Resources.IDs().ID(subnet)
			if !exists {
				return false
			}
			group.SubnetIDs = append(group.SubnetIDs, id)
		}
		s.Groups[name] = group
	}
	return true
}

// checkBackupsExist returns a [*condition.WaitError] if a backup is missing. etcd-manager or an S3 lifecycle rule may have
// removed it since it was verified.
func (s *restorer) checkBackupsExist(ctx context.Context) error {
	for _, b := range s.Backups {
		objects, err := s.Resources.ListObjects(ctx, b.Store, b.Name)
		if err != nil {
			return err
		}
		if len(objects) < 2 { // the data and its metadata
			return condition.Wait(condition.Of(condition.RestoreBackupGone, "backup", b.Name, "etcd", b.Etcd))
		}
	}
	return nil
}

// terminateInstances scales the groups that serve the API to zero, and terminates their instances. It returns nil once no
// etcd-manager is left that could execute a command.
func (s *restorer) terminateInstances(ctx context.Context) error {
	var pending []string
	for _, group := range topology.Of[topology.AutoScalingGroup](s.Have) {
		if !group.Role.ServesAPI() {
			continue
		}
		want, _ := topology.Find[topology.AutoScalingGroup](s.Want, group.Ref())
		if err := s.Nodes.WithoutDrain().ScaleToZero(ctx, group, want.Max); err != nil {
			return err
		}
		empty, err := s.Resources.Groups.IsScaledToZero(ctx, group)
		if err != nil {
			return err
		}
		if !empty { // EC2 may not list a new instance yet
			pending = append(pending, group.Name)
		}
	}
	instances, err := s.Resources.ListAPIServers(ctx)
	if err != nil {
		return err
	}
	running, err := s.terminateAll(ctx, instances, s.Started)
	pending = append(pending, running...)
	if err != nil || len(pending) == 0 {
		return err
	}
	return s.waitOrEscalate(condition.Of(condition.RestoreStopping, "what", printable.JoinFirst(pending, 3, ", ")), s.Started)
}

// retireVolumes snapshots and retires every etcd volume, and returns nil once AWS lists none. No volume is reused: etcd-manager
// restores as soon as a majority is up, and never adds a member that arrives later with the old data.
func (s *restorer) retireVolumes(ctx context.Context) error {
	volumes := topology.EtcdVolumes(s.Have)
	if len(volumes) == 0 {
		return s.confirmRetired(ctx)
	}
	var names []string
	for _, v := range volumes {
		id := s.Bindings[v.Ref()]
		if err := s.snapshotVolume(ctx, v, id); err != nil {
			return err
		}
		if err := s.Resources.RetireVolume(ctx, id, v, "replaced by the restore of "+s.Backups[0].Name, nil); err != nil {
			return err
		}
		names = append(names, id)
	}
	return s.waitOrEscalate(condition.Of(condition.RestoreStopping, "what", "the retirement of "+printable.JoinFirst(names, 3, ", ")), s.Started)
}

// confirmRetired returns nil if none of the old volumes is usable. It queries each one by ID, because AWS can wrongly return
// an empty list.
func (s *restorer) confirmRetired(ctx context.Context) error {
	for _, id := range s.OldVolumes {
		usable, err := s.Resources.IsVolumeUsable(ctx, id)
		if err != nil {
			return err
		}
		if usable {
			return s.waitOrEscalate(condition.Of(condition.RestoreStopping, "what", "the retirement of "+id), s.Started)
		}
	}
	return nil
}

// snapshotVolume starts a snapshot of the volume, unless this restore has already started one. The volume itself is kept too,
// so it does not wait for the snapshot, and ignores errors after a while.
func (s *restorer) snapshotVolume(ctx context.Context, v topology.Volume, id string) error {
	taken, err := s.Resources.Snapshots.Backups(ctx, map[string]string{id: v.EtcdCluster})
	if err == nil && (len(taken) == 0 || taken[0].Started.Before(s.Started)) {
		err = s.Resources.Snapshots.BackUp(ctx, controlplane.Member{Etcd: v.EtcdCluster, Name: v.Member, Volume: v.Ref()}, controlplane.Volume{ID: id, Tags: v.Tags})
	}
	if s.Now().Sub(s.Started) > 2*deadZoneWait {
		return nil
	}
	return err
}

// startControlPlane runs the phase [restore.Restoring]. It creates the new volumes, starts the groups, and waits for
// etcd-manager to execute the commands. Calls that fail because one zone is down do not block the other zones.
func (s *restorer) startControlPlane(ctx context.Context, out *step.Outcome) error {
	if !s.Fence.At.IsZero() {
		return s.finishRestore(ctx, out) // the next plan creates the volumes that are missing now
	}
	missing, volumesErr := s.createVolumes(ctx)
	startErr := errors.Join(volumesErr, s.startGroups(ctx))
	var pending []string
	for _, b := range s.Backups {
		commands, err := s.Resources.ListObjects(ctx, b.Store, path.Dir(restore.CommandPath))
		if err != nil {
			return err
		}
		if len(commands) > 0 {
			pending = append(pending, b.Etcd)
		}
	}
	if len(pending) == 0 {
		return s.finishRestore(ctx, out)
	}
	if err := s.checkBackupsExist(ctx); err != nil {
		return err
	}
	if startErr != nil {
		return startErr
	}
	if missing != "" {
		return s.waitOrEscalate(condition.Of(condition.RestoreStarting, "what", missing), s.Stopped)
	}
	return s.waitOrEscalate(condition.Of(condition.RestoreRunning, "etcd", strings.Join(pending, " and ")), s.Stopped)
}

// createVolumes creates the missing etcd volumes, and returns a description of what is still missing. The first member of each
// etcd cluster gets its volume before the others, so that its etcd-manager leads from the start and performs the restore.
func (s *restorer) createVolumes(ctx context.Context) (missing string, err error) {
	for _, b := range s.Backups {
		members := s.Members(b.Etcd)
		if len(s.missingVolumes(members[1:])) == len(members[1:]) {
			ready, attachErr := s.isAttachedOrOverdue(ctx, members[0])
			err = errors.Join(err, attachErr)
			if !ready {
				missing = "the control-plane node in " + members[0].Zone
				members = members[:1]
			}
		}
		for _, v := range s.missingVolumes(members) {
			createErr := s.Resources.CreateVolume(ctx, v, s.Confirmation) // the client token must not depend on which commit resumes the restore
			err = errors.Join(err, createErr)
			missing = cmp.Or(missing, "the new etcd volumes")
		}
	}
	return missing, err
}

// missingVolumes returns the volumes that AWS does not have.
func (s *restorer) missingVolumes(volumes []topology.Volume) []topology.Volume {
	return slices.DeleteFunc(slices.Clone(volumes), func(v topology.Volume) bool { _, exists := s.Have.Get(v.Ref()); return exists })
}

// isAttachedOrOverdue reports whether an etcd-manager has attached the volume, or a control-plane node has been up for longer
// than deadZoneWait.
func (s *restorer) isAttachedOrOverdue(ctx context.Context, v topology.Volume) (bool, error) {
	if slices.ContainsFunc(s.Instances, func(m topology.Instance) bool {
		return m.Role == topology.ControlPlane && !m.IsGone() && s.Now().Sub(m.Launched) > deadZoneWait
	}) {
		return true, nil
	}
	found, err := s.Resources.Reader().Volumes(ctx, []topology.Ref{v.Ref()})
	return len(found[v.Ref()].Attachments) > 0, err
}

// startGroups restores the zones and minimum sizes of the groups. The plan does that too, but it may be blocked, or there may
// be no plan.
func (s *restorer) startGroups(ctx context.Context) (err error) {
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		want := s.Groups[name]
		group, exists := topology.Find[topology.AutoScalingGroup](s.Have, topology.AutoScalingGroup{Name: name}.Ref())
		moves := len(want.SubnetIDs) > 0 && !slices.Equal(group.Zones, want.Zones)
		isStarted := group.Min >= want.Min && !moves
		if !exists || isStarted {
			continue
		}
		if !moves {
			want.SubnetIDs = nil
		}
		err = errors.Join(err, s.Resources.Groups.SetMinSize(s.withPermits(ctx), group, want.Min, want.SubnetIDs))
	}
	return err
}

// waitOrEscalate returns a [*condition.WaitError] for the condition. If the wait has lasted longer than restoreOverdue, the
// condition asks an operator to act.
func (s *restorer) waitOrEscalate(why condition.Condition, since time.Time) error {
	if s.Now().Sub(since) > restoreOverdue {
		why = condition.Of(condition.RestoreOverdue, "for", restoreOverdue, "why", why)
	}
	return condition.Wait(why.WithSince(since))
}
