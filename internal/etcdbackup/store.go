// Package etcdbackup lists etcd-manager's backups, and verifies that a backup can be restored.
//
// Start with [Open]. A backup holds every Secret of its cluster, so [Store.List] reads no object, and [Store.Verify] returns
// only numbers and hashes. docs/development/design.md#restores has the design.
//
// The child process uses the libraries of etcdutl, which are newer than the cluster's etcd, and never starts a member. It alone
// may map files read-only, which bbolt needs, and its standard error is dropped. The parent decompresses and checks the
// checksums. A result belongs to the ETags of the backup's objects.
package etcdbackup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/kopsstore"
)

// The objects of a backup. etcd-manager writes the metadata last, and ignores a backup that has none.
const (
	dataObject = "etcd.backup.gz"
	metaObject = "_etcd_backup.meta"
)

// A Backup describes one backup, as far as the names and metadata of its objects show it.
type Backup struct {
	// Name is the backup's folder, as in 2026-01-02T15:04:05Z-000001.
	Name string
	// Time is when the backup was taken, from its name.
	Time time.Time
	// Size is the compressed size in bytes. It is 0 if the data object is missing.
	Size int64
	// Version changes when one of the backup's objects is overwritten or deleted.
	Version string
}

// A Store is the backup store of one etcd cluster.
type Store struct {
	url     string
	objects kopsstore.Store
}

// Open opens a backup store by its URL, such as s3://bucket/cluster/backups/etcd/main. It reads no object.
func Open(ctx context.Context, buckets kopsstore.Opener, url string) (Store, error) {
	objects, err := buckets.Open(ctx, url)
	if err != nil {
		return Store{}, err
	}
	return Store{url: strings.TrimRight(url, "/"), objects: objects}, nil
}

// List returns the backups that have a metadata object and a name in etcd-manager's format, oldest first.
func (s Store) List(ctx context.Context) ([]Backup, error) {
	objects, err := s.objects.Objects(ctx, "", "")
	if err != nil {
		return nil, err
	}

	byKey := map[string]kopsstore.Object{}
	for _, o := range objects {
		byKey[o.Key] = o
	}

	var backups []Backup
	for _, meta := range objects {
		name, isMeta := strings.CutSuffix(meta.Key, "/"+metaObject)
		if !isMeta || strings.Contains(name, "/") {
			continue
		}
		taken, isBackup := parseBackupTime(name)
		if !isBackup {
			continue
		}

		data := byKey[name+"/"+dataObject]
		backups = append(backups, Backup{
			Name:    name,
			Time:    taken,
			Size:    data.Size,
			Version: meta.Digest + "/" + data.Digest,
		})
	}

	slices.SortFunc(backups, func(a, b Backup) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Name, b.Name)) })
	return backups, nil
}

// parseBackupTime returns the time in a backup's name, which etcd-manager writes as TIME-SEQUENCE.
func parseBackupTime(name string) (taken time.Time, ok bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash < 0 {
		return time.Time{}, false
	}

	taken, err := time.Parse(time.RFC3339, name[:dash])
	return taken, err == nil
}

// ListCommands returns the paths, below the store, of the commands that etcd-manager has not executed yet.
func (s Store) ListCommands(ctx context.Context) ([]string, error) {
	objects, err := s.objects.Objects(ctx, "control/", "")
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, object := range objects {
		if strings.HasSuffix(object.Key, "/_command.json") {
			paths = append(paths, object.Key)
		}
	}
	return paths, nil
}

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
