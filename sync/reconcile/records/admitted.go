package records

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/state"
)

const admittedDocument = "admitted.json"

// LoadAdmitted reads the last manifests that were allowed to proceed. A record that is missing or damaged is zero, which lets no edit go
// ahead of another. Check it with [edits.Record.For].
func (open Store) LoadAdmitted(ctx context.Context, cluster desired.Cluster) (edits.Record, error) {
	record, err := load[edits.Record](ctx, open, cluster, admittedDocument)
	if format.IsDamaged(err) {
		return edits.Record{}, nil
	}
	if err != nil {
		return edits.Record{}, fmt.Errorf("read the admitted manifests: %w", err)
	}
	return record, nil
}

// SaveAdmitted replaces that record.
func (open Store) SaveAdmitted(ctx context.Context, cluster desired.Cluster, record edits.Record) error {
	store, err := open(ctx, cluster)
	if err != nil {
		return fmt.Errorf("open the state store: %w", err)
	}
	return state.UpdateOrReplace(ctx, store, admittedDocument, func(stored *edits.Record) error {
		*stored = record
		return nil
	})
}

// LoadAccepted reads the cluster's accepted settings alone.
func (open Store) LoadAccepted(ctx context.Context, cluster desired.Cluster) (desired.Settings, error) {
	return load[desired.Settings](ctx, open, cluster, settingsDocument)
}
