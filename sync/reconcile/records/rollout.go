package records

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/desired"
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
}

// IsEmpty reports whether the document knows of no rollout, past or present. If a group is in one, the document was lost.
func (r Rollout) IsEmpty() bool {
	return !r.Active && !r.Baseline.Observed && len(r.Statuses) == 0 && r.Backstops.IsEmpty()
}

// LoadRollout reads the records of the cluster's latest rollout.
func (open Store) LoadRollout(ctx context.Context, cluster desired.Cluster) (Rollout, error) {
	return load[Rollout](ctx, open, cluster, rolloutDocument)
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

// A RolloutWriter saves the parts of [Rollout] during one reconcile. A document that is deleted meanwhile returns whole, and
// not in part. It is safe for concurrent use.
type RolloutWriter struct {
	open    Store
	cluster desired.Cluster
	loadErr error

	mu sync.Mutex
	// saved is the encoded document. The callers go on changing the maps of their records, so those cannot be kept.
	saved []byte
}

// NewRolloutWriter returns a writer. loaded and loadErr are the results of [Store.LoadRollout].
func (open Store) NewRolloutWriter(cluster desired.Cluster, loaded Rollout, loadErr error) *RolloutWriter {
	saved, err := json.Marshal(loaded)
	return &RolloutWriter{open: open, cluster: cluster, loadErr: cmp.Or(loadErr, err), saved: saved}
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

	err = update(ctx, w.open, w.cluster, rolloutDocument, func(stored *Rollout) error {
		if stored.IsEmpty() {
			document.FailedJoins = stored.FailedJoins
			document.Rotation = stored.Rotation
			*stored = document
		}
		change(stored) // only the holder of the lease writes it
		return nil
	})
	if err != nil {
		return fmt.Errorf("save %s: %w", rolloutDocument, err)
	}

	w.saved = data
	return nil
}
