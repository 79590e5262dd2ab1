package restoring

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"
	"time"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdbackup"
)

// A backupChoice is the backup that one etcd cluster is to be restored from.
type backupChoice struct {
	backup restore.Backup
	// newest is the time of the newest backup in the store.
	newest time.Time
	// refusal is set instead if no backup matches, or if another etcd-manager command is queued.
	refusal condition.Condition
}

// chooseBackup picks the backup of one etcd cluster for the requested restore, by name or by time. It downloads no backup.
func (r Restorer) chooseBackup(ctx context.Context, cluster desired.Cluster, etcd string) (backupChoice, error) {
	url := cluster.BackupStore(etcd)
	store, err := r.OpenBackups(ctx, url)
	if err != nil {
		return backupChoice{}, fmt.Errorf("open the backup store of etcd %s: %w", etcd, err)
	}

	// Both requests are made, so that one message names all permissions that are missing.
	backups, backupsErr := store.List(ctx)
	commands, commandsErr := store.ListCommands(ctx)
	if err := errors.Join(backupsErr, commandsErr); err != nil {
		return backupChoice{}, fmt.Errorf("list the backup store of etcd %s: %w", etcd, err)
	}

	for _, path := range commands {
		if path != restore.CommandPath {
			return backupChoice{refusal: condition.Of(condition.RestoreCommandQueued, "url", url+"/"+path)}, nil
		}
	}

	i, which := findBackup(backups, cluster.Policy.Restore, etcd, r.Now())
	if i < 0 {
		return backupChoice{refusal: condition.Of(condition.RestoreNoBackup, "etcd", etcd, "which", which)}, nil
	}

	chosen := restore.Backup{
		Etcd:  etcd,
		Store: url,
		Name:  backups[i].Name,
		Taken: backups[i].Time,
		Size:  backups[i].Size,
	}
	return backupChoice{backup: chosen, newest: backups[len(backups)-1].Time}, nil
}

// findBackup returns the index of the named backup, or of the newest one that is not after the request's time, or -1. which
// describes the request for an error message.
func findBackup(backups []etcdbackup.Backup, request desired.RestoreRequest, etcd string, now time.Time) (index int, which string) {
	if name := request.Backups[etcd]; name != "" {
		return slices.IndexFunc(backups, func(backup etcdbackup.Backup) bool { return backup.Name == name }), name
	}

	requested := request.Time.UTC().Format(time.RFC3339)
	if len(request.Backups) == 0 && request.Time.After(now) {
		return -1, "for " + requested + ", which is in the future"
	}

	firstLater := sort.Search(len(backups), func(i int) bool { return backups[i].Time.After(request.Time) })
	index = firstLater - 1

	// The other etcd clusters need not be consistent with main, so they fall back to their oldest backup.
	if etcd != "main" && len(backups) > 0 {
		index = max(index, 0)
	}
	return index, "from before " + requested
}

// verifyBackups downloads and verifies each backup of a restore, and adds its revision, key count and key sample to the record. It
// returns a refusal if a backup is missing or corrupt, or if there is no access to etcd.
func (r Restorer) verifyBackups(ctx context.Context, record *restore.Restore) (refusal condition.Condition, err error) {
	if !r.CanProbeEtcd {
		return condition.Of(condition.RestoreNeedsEtcd), nil
	}

	for i, backup := range record.Backups {
		store, err := r.OpenBackups(ctx, backup.Store)
		if err != nil {
			return condition.Condition{}, fmt.Errorf("open the backup store of etcd %s: %w", backup.Etcd, err)
		}

		result, sample, err := store.VerifyAndSample(ctx, backup.Name)
		if corruption, isCorrupt := errors.AsType[*etcdbackup.CorruptError](err); isCorrupt {
			return condition.Of(condition.RestoreBackupCorrupt, "etcd", backup.Etcd, "why", corruption.Reason), nil
		}
		if errors.Is(err, fs.ErrNotExist) {
			return condition.Of(condition.RestoreNoBackup, "etcd", backup.Etcd, "which", backup.Name), nil
		}
		if err != nil {
			return condition.Condition{}, fmt.Errorf("read backup %s of etcd %s: %w", backup.Name, backup.Etcd, err)
		}

		record.Backups[i].Revision = result.Revision
		record.Backups[i].Keys = result.Keys
		if backup.Etcd == "main" {
			record.Sample = sample
		}
	}
	return condition.Condition{}, nil
}
