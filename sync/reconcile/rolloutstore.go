package reconcile

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// rolloutDocument has the records of the latest rollout, in the cluster's folder of Quorate's state.
const rolloutDocument = "rollout.json"

// rolloutRecords is the content of [rolloutDocument].
type rolloutRecords struct {
	rollout.Record
	Backstops backstop.Record `json:"backstops,omitzero"`
}

func (p Planner) loadRollout(ctx context.Context, c desired.Cluster) (rolloutRecords, error) {
	store, err := p.Store(ctx, c)
	if err != nil {
		return rolloutRecords{}, fmt.Errorf("open the state store: %w", err)
	}

	records, _, err := state.Get[rolloutRecords](ctx, store, rolloutDocument)
	return records, err
}

// newRecordSaver returns the function that saves one of the records, which field selects. It skips writes that change nothing.
// loadErr is the error of reading stored.
func newRecordSaver[T any](
	run reconcileRun, stored rolloutRecords, loadErr error, field func(*rolloutRecords) *T,
) func(context.Context, T) error {
	saved, _ := json.Marshal(field(&stored)) // plain values; the worst outcome is a needless write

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

		store, err := run.planner.Store(ctx, run.Cluster)
		if err != nil {
			return fmt.Errorf("open the state store: %w", err)
		}
		err = state.Update(ctx, store, rolloutDocument, func(records *rolloutRecords) error {
			*field(records) = record // only the holder of the lease writes it
			return nil
		})
		if err != nil {
			return fmt.Errorf("save %s: %w", rolloutDocument, err)
		}

		saved = data
		return nil
	}
}
