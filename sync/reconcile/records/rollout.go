package records

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kopskeyset"
)

// Rollout holds the record of a cluster's latest rollout, the statuses of its groups and its backstops. They share one document.
type Rollout struct {
	rollout.Record
	Statuses  groupstatus.ByGroup `json:"statuses,omitempty"`
	Backstops backstop.Record     `json:"backstops,omitzero"`
	// FailedJoins is that of the latest health report. A template can fail long after its rollout.
	FailedJoins health.FailedJoinsByGroup `json:"failedJoins,omitempty"`
	// Rotation is a copy of [desired.Settings.Rotation]; see [rotation.Recall].
	Rotation kopskeyset.Record `json:"rotation,omitzero"`
	// Watch is a copy of watch.json; see [Store.LoadWatch].
	Watch Watch `json:"watch,omitzero"`
	// SavedAt is when a [RolloutWriter] last changed the document. It only grows; see [Store.CopyRolloutTime].
	SavedAt time.Time `json:"savedAt,omitzero"`
}

// IsEmpty reports whether the document knows of no rollout, past or present. If a group is in one, the document was lost.
func (r Rollout) IsEmpty() bool {
	return !r.Active && !r.Baseline.Observed && len(r.Statuses) == 0 && r.Backstops.IsEmpty()
}

// LoadRollout reads the records of the cluster's latest rollout.
func (open Store) LoadRollout(ctx context.Context, cluster desired.Cluster) (Rollout, error) {
	return load[Rollout](ctx, open, cluster, rolloutDocument)
}

// LoadLatestRollout is like [Store.LoadRollout], but a record of an unfinished rollout counts as lost if a later one has existed.
//
// Say a drain has moved a workload to a node on which it crashes, and the record from before that drain is put back. The rollout would
// not know that it has caused the damage, and would spend its first node again.
func (open Store) LoadLatestRollout(ctx context.Context, cluster desired.Cluster) (Rollout, error) {
	stored, err := open.LoadRollout(ctx, cluster)
	if err != nil || !stored.Active || stored.SavedAt.IsZero() {
		return stored, err
	}

	settings, err := load[storedSettings](ctx, open, cluster, settingsDocument)
	if err != nil && !format.IsDamaged(err) { // damaged settings stop the plan
		return Rollout{}, err
	}
	if !stored.SavedAt.Before(settings.RolloutSavedAt) {
		return stored, nil
	}

	// Without the lease, another process may have written both documents between the two reads.
	if stored, err = open.LoadRollout(ctx, cluster); err != nil || !stored.SavedAt.Before(settings.RolloutSavedAt) {
		return stored, err
	}
	return Rollout{SavedAt: settings.RolloutSavedAt}, nil
}

// CopyRolloutTime copies [Rollout.SavedAt] to the settings. Call it after a rollout has acted. A record that is older by less than
// an action lacks only observations, and those are made again.
func (open Store) CopyRolloutTime(ctx context.Context, cluster desired.Cluster) error {
	stored, err := open.LoadRollout(ctx, cluster)
	if err != nil {
		return err
	}

	return update(ctx, open, cluster, settingsDocument, func(settings *storedSettings) error {
		if settings.Name != "" && stored.SavedAt.After(settings.RolloutSavedAt) {
			settings.RolloutSavedAt = stored.SavedAt
		}
		return nil
	})
}

// SaveFailedJoins replaces [Rollout.FailedJoins].
func (open Store) SaveFailedJoins(ctx context.Context, cluster desired.Cluster, failed health.FailedJoinsByGroup) error {
	err := update(ctx, open, cluster, rolloutDocument, func(stored *Rollout) error {
		stored.FailedJoins = failed
		return nil
	})
	if err != nil {
		return fmt.Errorf("save %s: %w", rolloutDocument, err)
	}
	return nil
}

// ForgetScaleDown takes the protections from the cluster autoscaler out of the statuses. Call it before they are lifted.
func (open Store) ForgetScaleDown(ctx context.Context, cluster desired.Cluster) error {
	err := update(ctx, open, cluster, rolloutDocument, func(stored *Rollout) error {
		for group, status := range stored.Statuses {
			stored.Statuses = stored.Statuses.WithProtections(group, groupstatus.Protections{ScaleIn: status.Protections.ScaleIn})
		}
		return nil
	})
	if err != nil && !format.IsDamaged(err) { // a damaged record lists none
		return fmt.Errorf("save %s: %w", rolloutDocument, err)
	}
	return nil
}

// CopyRotation replaces [Rollout.Rotation], unless that knows more. Call it after the settings are saved, so that the copy is never
// ahead of them.
func (open Store) CopyRotation(ctx context.Context, cluster desired.Cluster, record kopskeyset.Record) error {
	if len(record.Seen) == 0 {
		return nil
	}

	return update(ctx, open, cluster, rolloutDocument, func(stored *Rollout) error {
		if rotation.Covers(record, stored.Rotation) {
			stored.Rotation = record
		}
		return nil
	})
}

// A RolloutWriter saves the parts of [Rollout] during one reconcile. A document that is deleted meanwhile, or replaced
// by an older one, returns whole, and not in part. It is safe for concurrent use.
type RolloutWriter struct {
	open    Store
	cluster desired.Cluster
	loadErr error
	now     func() time.Time

	mu      sync.Mutex
	savedAt time.Time
	// saved is the encoded document. The callers go on changing the maps of their records, so those cannot be kept.
	saved []byte
}

// NewRolloutWriter returns a writer. loaded and loadErr are the results of [Store.LoadLatestRollout].
func (open Store) NewRolloutWriter(cluster desired.Cluster, loaded Rollout, loadErr error, now func() time.Time) *RolloutWriter {
	saved, err := json.Marshal(loaded)
	return &RolloutWriter{open: open, cluster: cluster, loadErr: cmp.Or(loadErr, err), now: now, savedAt: loaded.SavedAt, saved: saved}
}

// SaveRecord saves the record of the rollout.
func (w *RolloutWriter) SaveRecord(ctx context.Context, record rollout.Record) error {
	return w.save(ctx, func(document *Rollout) { document.Record = record })
}

// SaveBackstops saves the record of the backstops, and the statuses of the groups.
func (w *RolloutWriter) SaveBackstops(ctx context.Context, record backstop.Record, statuses groupstatus.ByGroup) error {
	return w.save(ctx, func(document *Rollout) {
		document.Backstops = record
		document.Statuses = statuses
	})
}

// save skips a write that changes nothing.
func (w *RolloutWriter) save(ctx context.Context, change func(*Rollout)) error {
	if w.loadErr != nil {
		return w.loadErr // what could not be read must not be overwritten
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	var document Rollout
	if err := json.Unmarshal(w.saved, &document); err != nil {
		return fmt.Errorf("decode %s: %w", rolloutDocument, err)
	}
	change(&document)

	data, err := json.Marshal(document)
	if err != nil {
		return fmt.Errorf("encode %s: %w", rolloutDocument, err)
	}
	if bytes.Equal(data, w.saved) {
		return nil
	}

	savedAt := w.now().UTC()
	if !savedAt.After(w.savedAt) {
		savedAt = w.savedAt.Add(time.Nanosecond) // the clocks of two processes may differ
	}

	err = update(ctx, w.open, w.cluster, rolloutDocument, func(stored *Rollout) error {
		if stored.IsEmpty() || stored.SavedAt.Before(w.savedAt) {
			document.FailedJoins = stored.FailedJoins
			document.Rotation = stored.Rotation
			document.Watch = stored.Watch
			*stored = document
		}
		change(stored) // only the holder of the lease writes it
		stored.SavedAt = savedAt
		return nil
	})
	if err != nil {
		return fmt.Errorf("save %s: %w", rolloutDocument, err)
	}

	w.saved = data
	w.savedAt = savedAt
	return nil
}
