package etcdbackup

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/quorate/quorate/internal/kopsstore"
)

// CheckAccess opens the newest backup in a backup store, and reads nothing of it. exists is false if there is no backup.
func CheckAccess(ctx context.Context, store kopsstore.Store) (exists bool, err error) {
	keys, err := store.List(ctx, "")
	if err != nil {
		return false, err
	}

	// The name of a backup starts with its time, so the newest sorts last.
	for _, key := range slices.Backward(keys) {
		if path.Base(key) != dataObject {
			continue
		}

		body, err := kopsstore.OpenBackup(ctx, store, key)
		if err != nil {
			return false, fmt.Errorf("open the newest backup: %w", err)
		}
		if err := body.Close(); err != nil {
			return false, fmt.Errorf("close the newest backup, %s: %w", key, err)
		}
		return true, nil
	}
	return false, nil
}
