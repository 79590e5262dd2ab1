package records

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// storedSettings is the document settings.json.
type storedSettings struct {
	desired.Settings
	state.PauseCopy
	// RolloutSavedAt is a copy of [Rollout.SavedAt].
	RolloutSavedAt time.Time `json:"rolloutSavedAt,omitzero"`
}

// CopyPause stores the copy of a pause that has begun, and removes that of one that was resumed. It makes no request if the copy
// that was read is up to date.
func CopyPause(ctx context.Context, store *state.Store, read state.Pauses) error {
	if read.NextCopy() == read.PauseCopy {
		return nil
	}

	// Another process may have copied a newer pause since the caller's read.
	err := state.Update(ctx, store, settingsDocument, func(stored *storedSettings) error {
		read.PauseCopy = stored.PauseCopy
		stored.PauseCopy = read.NextCopy()
		return nil
	})
	if err != nil {
		return fmt.Errorf("copy the pause to %s: %w", settingsDocument, err)
	}
	return nil
}
