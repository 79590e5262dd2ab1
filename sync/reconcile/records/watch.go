package records

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/actual/watch"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/state"
)

// Watch is the stored record of the watch.
type Watch struct {
	watch.Record
	// Serial grows with each write, so that the later of the document and its copy can be told.
	Serial int64 `json:"serial,omitempty"`
}

// LoadWatch reads the record of the watch. copied is [Rollout.Watch], which stands in for a document that is lost, damaged or older.
func (open Store) LoadWatch(ctx context.Context, cluster desired.Cluster, copied Watch) (Watch, error) {
	stored, err := load[Watch](ctx, open, cluster, watchDocument)
	if err != nil && (!format.IsDamaged(err) || copied.Serial == 0) {
		return copied, err
	}
	if stored.Serial > copied.Serial {
		return stored, nil
	}
	return copied, nil
}

// SaveWatch replaces the record of the watch.
func (open Store) SaveWatch(ctx context.Context, cluster desired.Cluster, record Watch) error {
	store, err := open(ctx, cluster)
	if err != nil {
		return fmt.Errorf("open the state store: %w", err)
	}
	return state.Put(ctx, store, watchDocument, record)
}

// CopyWatch replaces [Rollout.Watch].
func (open Store) CopyWatch(ctx context.Context, cluster desired.Cluster, record Watch) error {
	return update(ctx, open, cluster, rolloutDocument, func(stored *Rollout) error {
		stored.Watch = record
		return nil
	})
}
