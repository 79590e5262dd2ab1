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
		return false, fmt.Errorf("list the backups: %w", err)
	}

	for _, key := range slices.Backward(keys) {
		if path.Base(key) != "etcd.backup.gz" {
			continue
		}

		body, err := kopsstore.OpenBackup(ctx, store, key)
		if err != nil {
			return true, fmt.Errorf("open the newest backup: %w", err)
		}
		return true, body.Close()
	}
	return false, nil
}
