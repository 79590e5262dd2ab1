// Package backups checks that a cluster has a recent etcd backup that can be restored.
//
// [Client.Load] lists the backups and their stored verification results, without downloading any backup. [Client.VerifyDue]
// verifies the newest backups, and stores the results.
package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/state"
)

const (
	// minStaleAge is the least age at which a backup is stale. At its default interval, etcd-manager has then missed eight backups.
	minStaleAge = 2 * time.Hour
	// maxInterval keeps multiples of a backup interval from overflowing.
	maxInterval = 365 * 24 * time.Hour
	// retryInterval is the delay before a verification that could not run is retried. Each attempt may download gigabytes.
	retryInterval = 15 * time.Minute
	// document has the verifications by etcd cluster, in the cluster's folder of Quorate's state.
	document = "backups.json"
	// maxHistory bounds the stored verifications of one etcd cluster.
	maxHistory = 50
	// maxReason bounds the stored reason of a failed verification, in characters.
	maxReason = 500
)

// MaxAge returns the age at which a backup is stale: two of etcd-manager's intervals, and at least two hours. interval is zero if
// the manifest sets none.
func MaxAge(interval time.Duration) time.Duration {
	return 2 * min(max(interval, minStaleAge/2), maxInterval)
}

// An Outcome is how a verification ended.
type Outcome string

// The outcomes. Failed means that the verification could not run, which says nothing about the backup.
const (
	Verified Outcome = "verified"
	Corrupt  Outcome = "corrupt"
	Failed   Outcome = "failed"
)

// A Verification is one attempt to restore one backup.
type Verification struct {
	// Backup is the backup's name. Version changes if the backup is overwritten or partly deleted.
	Backup  string    `json:"backup"`
	Version string    `json:"version,omitempty"`
	Time    time.Time `json:"time"`
	Outcome Outcome   `json:"outcome"`
	// Reason is set unless the backup is verified, and Data only then.
	Reason string             `json:"reason,omitempty"`
	Data   *etcdbackup.Result `json:"data,omitempty"`
}

// Status is the backup store of one etcd cluster. Both lists have the oldest first.
type Status struct {
	Etcd, Store   string
	Backups       []etcdbackup.Backup
	Verifications []Verification
	// Interval is the manifest's backupInterval, or zero.
	Interval time.Duration
}

// Find returns the latest verification of the backup's current version. A failed attempt does not hide an earlier result.
func (s Status) Find(backup etcdbackup.Backup) (found Verification, ok bool) {
	for _, verification := range s.Verifications {
		isSameBackup := verification.Backup == backup.Name && verification.Version == backup.Version
		if isSameBackup && (!ok || verification.Outcome != Failed) {
			found = verification
			ok = true
		}
	}
	return found, ok
}

// Latest returns the last verification, or the zero value. A failed attempt does not hide an earlier Corrupt result.
func (s Status) Latest() (latest Verification) {
	for _, verification := range s.Verifications {
		if verification.Outcome != Failed || latest.Outcome != Corrupt {
			latest = verification
		}
	}
	return latest
}

// VerificationProblem returns a condition if the latest verification failed or found a corrupt backup, and otherwise zero.
func (s Status) VerificationProblem() condition.Condition {
	switch latest := s.Latest(); latest.Outcome {
	case Corrupt:
		return condition.Of(condition.BackupCorrupt, "backup", latest.Backup, "etcd", s.Etcd, "why", latest.Reason)
	case Failed:
		return condition.Of(condition.BackupUnverified, "etcd", s.Etcd, "why", latest.Reason)
	default:
		return condition.Condition{}
	}
}

// Problem returns a condition if the backup is missing, corrupt or stale, or if its verification failed, and otherwise zero. The
// backups of a stopped cluster are never stale, because its data does not change.
func (s Status) Problem(now time.Time, stopped bool) condition.Condition {
	if len(s.Backups) == 0 {
		return condition.Of(condition.BackupMissing, "etcd", s.Etcd, "store", s.Store)
	}

	problem := s.VerificationProblem()
	newest := s.Backups[len(s.Backups)-1]
	isStale := !stopped && now.Sub(newest.Time) > MaxAge(s.Interval)
	if isStale && !problem.Is(condition.BackupCorrupt) {
		return condition.Of(condition.BackupStale, "etcd", s.Etcd, "time", newest.Time.UTC().Format(time.RFC3339))
	}
	return problem
}

// isDue reports whether the newest backup should be verified now. interval applies only after a successful verification.
func (s Status) isDue(now time.Time, interval time.Duration) bool {
	if len(s.Backups) == 0 {
		return false
	}
	if len(s.Verifications) == 0 {
		return true
	}

	last := s.Verifications[len(s.Verifications)-1]
	newest := s.Backups[len(s.Backups)-1]
	switch {
	case last.Outcome == Failed:
		return now.Sub(last.Time).Abs() >= retryInterval
	case last.Backup == newest.Name:
		return last.Version != newest.Version
	}
	return last.Outcome == Corrupt || now.Sub(last.Time).Abs() >= interval
}

// A Client reads the backups of one cluster. All fields are required.
type Client struct {
	Buckets kopsstore.Opener
	State   *state.Store
	Now     func() time.Time
}

// Load returns the status of each etcd cluster, sorted by name. It reads verification results only if verification is enabled.
func (c Client) Load(ctx context.Context, cluster desired.Settings) (all []Status, err error) {
	var stored map[string][]Verification
	if cluster.VerifyBackups > 0 {
		if stored, _, err = state.Get[map[string][]Verification](ctx, c.State, document); err != nil {
			return nil, err
		}
	}

	for _, etcd := range slices.Sorted(maps.Keys(cluster.BackupStores)) {
		status := Status{
			Etcd:          etcd,
			Store:         cluster.BackupStores[etcd],
			Verifications: stored[etcd],
			Interval:      cluster.Etcd.BackupIntervals[etcd],
		}

		store, err := etcdbackup.Open(ctx, c.Buckets, status.Store)
		if err != nil {
			return nil, err
		}
		status.Backups, err = store.List(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, status)
	}
	return all, nil
}

// Verify restores a backup into a scratch directory, and returns the result without storing it. exists is false if the backup
// no longer exists.
func (c Client) Verify(ctx context.Context, url string, backup etcdbackup.Backup) (result Verification, exists bool) {
	data, err := c.restore(ctx, url, backup)
	result = Verification{
		Backup:  backup.Name,
		Version: backup.Version,
		Time:    c.Now().UTC().Truncate(time.Second),
	}

	corrupt, isCorrupt := errors.AsType[*etcdbackup.CorruptError](err)
	switch {
	case isCorrupt:
		result.Outcome = Corrupt
		result.Reason = corrupt.Reason
	case err != nil:
		result.Outcome = Failed
		result.Reason = printable.Shorten(printable.Line(awscall.Explain(err)), maxReason)
	default:
		result.Outcome = Verified
		result.Data = &data
	}
	return result, !errors.Is(err, fs.ErrNotExist)
}

// restore restores a backup of the backup store at url into a scratch directory, and returns what it contains.
func (c Client) restore(ctx context.Context, url string, backup etcdbackup.Backup) (etcdbackup.Result, error) {
	store, err := etcdbackup.Open(ctx, c.Buckets, url)
	if err != nil {
		return etcdbackup.Result{}, err
	}
	return store.Verify(ctx, backup.Name)
}

// VerifyDue verifies the newest backup of each etcd cluster that is due, stores the result, and calls onResult with it. It
// downloads nothing unless the settings enable verification. It returns the updated status of all etcd clusters.
func (c Client) VerifyDue(ctx context.Context, cluster desired.Settings, onResult func(etcd string, v Verification)) ([]Status, error) {
	all, err := c.Load(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if cluster.VerifyBackups == 0 {
		return all, nil
	}

	for i, status := range all {
		if !status.isDue(c.Now(), cluster.VerifyBackups) {
			continue
		}

		newest := status.Backups[len(status.Backups)-1]
		result, exists := c.Verify(ctx, status.Store, newest)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !exists {
			continue
		}

		all[i].Verifications = appendVerification(status.Verifications, result)
		if err := c.saveVerifications(ctx, status.Etcd, all[i].Verifications); err != nil {
			return nil, fmt.Errorf("save the verification of backup %s: %w", newest.Name, err)
		}
		onResult(status.Etcd, result)
	}
	return all, nil
}

func (c Client) saveVerifications(ctx context.Context, etcd string, history []Verification) error {
	return state.Update(ctx, c.State, document, func(stored *map[string][]Verification) error {
		if *stored == nil {
			*stored = map[string][]Verification{}
		}
		(*stored)[etcd] = history // only the active replica writes this document, so overwriting is safe
		return nil
	})
}

// appendVerification adds a verification to the history, and limits its length. It drops earlier failed attempts, so that they
// never push a real result out of the history.
func appendVerification(history []Verification, latest Verification) []Verification {
	history = slices.DeleteFunc(slices.Clone(history), func(old Verification) bool { return old.Outcome == Failed })
	history = append(history, latest)
	return history[max(0, len(history)-maxHistory):]
}

// A Summary is the state of one etcd cluster's backups.
type Summary struct {
	Etcd string `json:"etcd"`
	// Newest is when the newest backup was taken, and Checked when one was last verified by a test restore; zero for never.
	Newest  time.Time `json:"newest,omitzero"`
	Checked time.Time `json:"checked,omitzero"`
	// Revision and Keys are what that verification restored. Revision is 0 if it restored nothing.
	Revision int64 `json:"revision,omitempty"`
	Keys     int64 `json:"keys,omitempty"`
	// Problem is set if the backup is missing, stale or corrupt, or could not be verified.
	Problem string `json:"problem,omitempty"`
}
