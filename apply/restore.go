package apply

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// restoreEtcd advances the restore that is in progress.
func (e *executor) restoreEtcd(ctx context.Context) Report {
	report := Report{Recovering: true}
	steps := e.newPlanRun(repairResult{}).runSteps(ctx, restore.Steps(e.in.Cluster, e.in.Restore))

	advance := func(ctx context.Context, out *Outcome) (err error) {
		ctx = e.withPermits(ctx, disruption.Restore, disruption.Finish)
		report.ControlPlane, err = e.advanceRestore(ctx, out)
		return err
	}
	out := e.newRunner().RunOne(ctx, restore.Ref(e.cfg.Cluster), diff.Replace, advance)
	if out.State == Done {
		report.NotReady = []condition.Condition{out.Reason} // only the next plan shows which workers are to be replaced
	}

	e.in.Progress(out)
	report.Outcomes = append([]Outcome{out}, steps...)
	return report
}

// advanceRestore runs until the restore waits or is finished. recovered is set if it was canceled while etcd has quorum,
// and comes with the error that says so.
func (e *executor) advanceRestore(ctx context.Context, out *Outcome) (recovered *health.ControlPlane, _ error) {
	record := e.in.Restore
	for record.InProgress() {
		in, err := e.readForRestore(ctx, record)
		if err != nil {
			return nil, err
		}

		decision := restore.Next(in, record)
		e.logDecision("restore", record.Phase, decision.String(), decision.Wait)
		if err := e.doAll(ctx, decision.Actions, out); err != nil {
			return nil, cmp.Or(e.cancelUnprepared(ctx, record, err), err)
		}

		if decision.Verify {
			restored, err := e.cfg.FinishRestore(ctx, in.Current.EndpointsOf("main"), record.Sample)
			decision = restore.Finish(in, record, restored, err)
		}
		if decision.Record.Phase == "" {
			return nil, decision.Err()
		}

		record = decision.Record
		if err := e.in.SaveRestore(ctx, record); err != nil {
			return nil, fmt.Errorf("record the restore's progress: %w", err)
		}
		if record.Phase == restore.Canceled && in.Current.ClusterID("main") != "" {
			recovered = &in.Current
		}
		if err := decision.Err(); err != nil {
			return recovered, err
		}
	}

	out.Reason = record.Describe()
	return nil, nil
}

// cancelUnprepared takes a restore out of the queue if AWS has denied its first writes. It would otherwise begin as soon as someone grants
// the permission, even if its commit has been reverted. While the manifests ask for it, the next reconcile queues it again.
func (e *executor) cancelUnprepared(ctx context.Context, record restore.Restore, cause error) error {
	_, isDenied := awscall.DeniedAction(cause)
	if !isDenied || record.Phase != restore.Queued || !record.Reserved.IsZero() {
		return nil
	}

	record.Phase = restore.Canceled
	return wrap(e.in.SaveRestore(ctx, record), "cancel the restore")
}

// readForRestore reads what the restore's phase is decided from.
func (e *executor) readForRestore(ctx context.Context, record restore.Restore) (restore.Input, error) {
	in := restore.Input{Cluster: e.in.Cluster, BackupFiles: map[string]int{}}
	if record.Fence.At.IsZero() {
		if err := e.readBackupStores(ctx, record, &in); err != nil {
			return restore.Input{}, err
		}
	}

	var err error
	switch {
	case record.Phase == restore.Queued:
		err = e.readBeforeRestore(ctx, record, &in)
	case record.Phase == restore.Stopping:
		err = e.readOldControlPlane(ctx, record, &in)
	case len(in.PendingCommands) == 0:
		err = e.readNewControlPlane(ctx, &in)
	}
	if err != nil {
		return restore.Input{}, err
	}

	in.At = e.cfg.Now()
	return in, nil
}

// readBeforeRestore reads what decides whether a queued restore may begin.
func (e *executor) readBeforeRestore(ctx context.Context, record restore.Restore, in *restore.Input) error {
	in.Bindings = e.resources.IDs() // with the subnets that the steps have created

	if record.IsForOutage() {
		current, err := e.observe(ctx, in.Have())
		if err != nil {
			return fmt.Errorf("check that the outage continues: %w", err)
		}
		in.Current = current
	}

	in.PauseCheck = e.readPause(ctx)
	return nil
}

// readNewControlPlane reads the control plane that starts from the backup.
func (e *executor) readNewControlPlane(ctx context.Context, in *restore.Input) (err error) {
	in.Current, err = e.observe(ctx, in.Have())
	if err != nil {
		return err
	}

	in.APIServers, err = e.reader.ListAPIServers(ctx)
	if err != nil {
		return fmt.Errorf("list the API servers: %w", err)
	}
	return nil
}

// readBackupStores counts the files of each backup, and finds the restore commands that etcd-manager has not carried out.
func (e *executor) readBackupStores(ctx context.Context, record restore.Restore, in *restore.Input) error {
	for _, backup := range record.Backups {
		files, err := e.resources.ListObjects(ctx, backup.Store, backup.Name)
		if err != nil {
			return fmt.Errorf("list backup %s of etcd %s: %w", backup.Name, backup.Etcd, err)
		}
		in.BackupFiles[backup.Etcd] = len(files)

		commands, err := e.resources.ListObjects(ctx, backup.Store, path.Dir(restore.CommandPath))
		if err != nil {
			return fmt.Errorf("list the commands for etcd %s: %w", backup.Etcd, err)
		}
		if slices.Contains(commands, path.Base(restore.CommandPath)) {
			in.PendingCommands = append(in.PendingCommands, backup.Etcd)
		}
	}
	return nil
}

// readOldControlPlane reads the groups before the instances, so that none can be launched unseen in between.
func (e *executor) readOldControlPlane(ctx context.Context, record restore.Restore, in *restore.Input) (err error) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		if !group.Role.ServesAPI() {
			continue
		}

		live, err := e.reader.Group(ctx, group.Name)
		if err != nil {
			return fmt.Errorf("check that the old API servers have stopped: %w", err)
		}
		if live.Desired > 0 || len(live.ActiveInstances()) > 0 {
			in.ActiveGroups = append(in.ActiveGroups, group.Name)
		}
	}

	in.APIServers, err = e.reader.ListAPIServers(ctx)
	if err != nil {
		return fmt.Errorf("list the API servers: %w", err)
	}

	if len(topology.EtcdVolumes(in.Have())) > 0 {
		// The restore does not wait for this list. Without it, a volume at worst gets a second snapshot.
		in.Snapshots, err = e.reader.Snapshots(ctx)
		if err != nil {
			e.in.Log.Warn("cannot list the snapshots of the old etcd volumes", "error", err)
		}
		return nil
	}

	for _, id := range record.OldVolumes {
		usable, err := e.resources.IsVolumeUsable(ctx, id)
		if err != nil {
			return fmt.Errorf("describe %s: %w", id, err)
		}
		if usable {
			in.UsableVolumes = append(in.UsableVolumes, id)
		}
	}
	return nil
}
