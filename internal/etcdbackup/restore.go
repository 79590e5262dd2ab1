package etcdbackup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"syscall"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/quorate/quorate/internal/keysample"
)

// childArgument is the only argument of the process that restores a snapshot.
const childArgument = "--internal-restore-etcd-snapshot"

// A report is a line of JSON that the child process writes to standard output. The parent uses the last one. etcd and bbolt
// crash on some damaged pages, so before each step the child writes the report that applies if it crashes in that step.
type report struct {
	Corrupt string         `json:"corrupt,omitempty"`
	Failure string         `json:"failure,omitempty"`
	Result  *sampledResult `json:"result,omitempty"`
}

// init runs the child process if this executable was started as one. Being an init function, it works in every program that
// links this package, test binaries included.
func init() { //nolint:gochecknoinits // see above
	if len(os.Args) != 2 || os.Args[1] != childArgument {
		return
	}

	send := func(r report) { _ = json.NewEncoder(os.Stdout).Encode(r) } // the parent notices a missing report
	final := restoreSnapshot(send)
	send(final)
	syscall.Exit(0)
}

// restoreSnapshot checks and restores the snapshot in the working directory, as etcdutl does, and loads the result as a
// starting etcd member does. Before each step it calls reportOnCrash with the report that applies if the step crashes.
func restoreSnapshot(reportOnCrash func(report)) report {
	damaged := report{Corrupt: "the database fails etcd's integrity check"}
	reportOnCrash(damaged)

	manager := snapshot.NewV3(zap.NewNop())
	status, err := checkIntegrity(manager)
	if errno, isSystemError := errors.AsType[syscall.Errno](err); isSystemError {
		return report{Failure: "open the snapshot: " + errno.Error()}
	}
	if err != nil {
		return damaged // the error quotes keys and values
	}

	// The database is sound, so a later crash says nothing about the backup.
	reportOnCrash(report{})

	const (
		dataDir = "restored"
		peer    = "http://127.0.0.1:2380"
	)
	err = manager.Restore(snapshot.RestoreConfig{
		SnapshotPath:        snapshotFile,
		OutputDataDir:       dataDir,
		Name:                "verify",
		PeerURLs:            []string{peer},
		InitialCluster:      "verify=" + peer,
		InitialClusterToken: "verify",
	})
	if err != nil {
		return report{Failure: err.Error()}
	}

	database := backend.NewDefaultBackend(zap.NewNop(), datadir.ToBackendFileName(dataDir), backend.WithMmapSize(0))
	store := mvcc.NewStore(zap.NewNop(), database, &lease.FakeLessor{}, mvcc.StoreConfig{})
	all, err := store.Range(context.Background(), []byte{}, []byte{}, mvcc.RangeOptions{CountOnly: true})
	if err != nil {
		return report{Failure: "count the keys: " + err.Error()}
	}

	// The revision is higher than that of the last key if that key was deleted and compacted.
	if all.Count != status.TotalKey || all.Rev < status.Revision {
		return report{Corrupt: fmt.Sprintf("the snapshot has %d keys at revision %d, but restores %d keys at revision %d",
			status.TotalKey, status.Revision, all.Count, all.Rev)}
	}

	sample, err := sampleKeys(store)
	if err != nil {
		return report{Failure: "sample the keys: " + err.Error()}
	}
	return report{Result: &sampledResult{
		Result: Result{Revision: all.Rev, Keys: int64(all.Count)},
		Sample: sample,
	}}
}

// checkIntegrity checks that the snapshot is a sound etcd database, and returns its revision and its number of keys.
func checkIntegrity(manager snapshot.Manager) (snapshot.Status, error) {
	status, err := manager.Status(snapshotFile)
	if err != nil {
		return snapshot.Status{}, fmt.Errorf("read the status of the snapshot: %w", err)
	}
	if err := checkBuckets(); err != nil {
		return snapshot.Status{}, fmt.Errorf("check the buckets of the snapshot: %w", err)
	}
	return status, nil
}

// sampleKeys returns a sample of the restored keys that Kubernetes rarely rewrites: namespaces, and keys outside /registry/.
func sampleKeys(store mvcc.ReadView) (keysample.Sample, error) {
	var keys []keysample.Key
	for _, keyRange := range keysample.Ranges {
		found, err := store.Range(context.Background(), []byte(keyRange.From), []byte(keyRange.To), mvcc.RangeOptions{})
		if err != nil {
			return nil, err
		}
		for _, kv := range found.KVs {
			keys = append(keys, keysample.Key{Name: kv.Key, Value: kv.Value, Leased: kv.Lease != 0})
		}
	}
	return keysample.New(keys), nil
}

// checkBuckets rejects a database that is not etcd's, which would restore as an empty cluster.
func checkBuckets() error {
	db, err := bolt.Open(snapshotFile, 0o400, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()

	return db.View(func(tx *bolt.Tx) error {
		if tx.Bucket(schema.Key.Name()) == nil || tx.Bucket(schema.Meta.Name()) == nil {
			return errors.New("a bucket is missing")
		}
		return nil
	})
}
