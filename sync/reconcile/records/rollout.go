package records

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
)

// Rollout holds the record of a cluster's latest rollout, and that of its backstops. They share one document.
type Rollout struct {
	rollout.Record
	Backstops backstop.Record `json:"backstops,omitzero"`
	// FailedJoins is that of the latest health report. A template can fail long after its rollout.
	FailedJoins health.FailedJoinsByGroup `json:"failedJoins,omitempty"`
}

// LoadRollout reads the records of the cluster's latest rollout.
func (open Store) LoadRollout(ctx context.Context, cluster desired.Cluster) (Rollout, error) {
	return load[Rollout](ctx, open, cluster, rolloutDocument)
}

// RolloutSaver returns the function that saves the record of the rollout. loaded and loadErr are the results of [Store.LoadRollout].
func (open Store) RolloutSaver(cluster desired.Cluster, loaded Rollout, loadErr error) func(context.Context, rollout.Record) error {
	return newSaver(open, cluster, loaded, loadErr, func(r *Rollout) *rollout.Record { return &r.Record })
}

// BackstopSaver is like [Store.RolloutSaver], for the record of the backstops.
func (open Store) BackstopSaver(cluster desired.Cluster, loaded Rollout, loadErr error) func(context.Context, backstop.Record) error {
	return newSaver(open, cluster, loaded, loadErr, func(r *Rollout) *backstop.Record { return &r.Backstops })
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

// newSaver returns the function that saves the record that field selects. It skips writes that change nothing.
func newSaver[T any](
	open Store, cluster desired.Cluster, loaded Rollout, loadErr error, field func(*Rollout) *T,
) func(context.Context, T) error {
	saved, _ := json.Marshal(field(&loaded)) // plain values; the worst outcome is a needless write

	return func(ctx context.Context, record T) error {
		if loadErr != nil {
			return loadErr // what could not be read must not be overwritten
		}

		data, err := json.Marshal(record)
		if err != nil {
			return fmt.Errorf("encode %s: %w", rolloutDocument, err)
		}
		if bytes.Equal(data, saved) {
			return nil
		}

		err = update(ctx, open, cluster, rolloutDocument, func(stored *Rollout) error {
			*field(stored) = record // only the holder of the lease writes it
			return nil
		})
		if err != nil {
			return fmt.Errorf("save %s: %w", rolloutDocument, err)
		}

		saved = data
		return nil
	}
}
