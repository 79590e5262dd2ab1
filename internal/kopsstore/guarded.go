package kopsstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// ErrSecret means that a store refused to read an object because it holds secrets.
var ErrSecret = errors.New("the object holds keys or secrets, which Quorate does not read")

// secretFolders are where kops keeps private keys, secrets and the backups of etcd, which hold every secret
// of the cluster.
var secretFolders = []string{"/pki/private/", "/secrets/", "/backups/"}

// EtcdClusterSpecSuffix is the key suffix of the only object that kops writes into an etcd backup store. It holds the desired number of
// members and their etcd version.
const EtcdClusterSpecSuffix = "/control/etcd-cluster-spec"

// A guardedStore refuses to read secrets.
type guardedStore struct {
	// Store answers the requests that are allowed.
	Store
	// unguarded has neither the guard nor a cache, so that a secret that is read from it is kept nowhere.
	unguarded Store
	url       string
}

// guard returns a store as the rest of Quorate may see it. url identifies it, and ends with a slash.
func guard(s Store, url string) Store {
	return guardedStore{Store: snapshotStore{Store: s, url: url}, unguarded: s, url: url}
}

func (g guardedStore) Read(ctx context.Context, key string) ([]byte, error) {
	if holdsSecrets(key) {
		return nil, fmt.Errorf("read %s: %w", objectURL(g.unguarded, g.url, key), ErrSecret)
	}
	return g.Store.Read(ctx, key)
}

// holdsSecrets reports whether a key names a private key, a secret or a part of an etcd backup.
func holdsSecrets(key string) bool {
	// nodeupconfig.yaml is in a folder named after its instance group, which may be called "secrets" or "backups".
	if strings.HasSuffix(key, EtcdClusterSpecSuffix) || path.Base(key) == "nodeupconfig.yaml" {
		return false
	}

	rooted := "/" + path.Clean(key)
	return slices.ContainsFunc(secretFolders, func(folder string) bool { return strings.Contains(rooted, folder) })
}

// ReadPrivateKeyset reads the named keyset, including its private keys, from a cluster's folder. The caller must have the
// user's consent.
func ReadPrivateKeyset(ctx context.Context, s Store, cluster, name string) ([]byte, error) {
	return unguardedStore(s).Read(ctx, path.Join(cluster, "pki/private", name, "keyset.yaml"))
}

// unguardedStore returns the store that a [guardedStore] wraps, which also reads secrets.
func unguardedStore(s Store) Store {
	if guarded, ok := s.(guardedStore); ok {
		return guarded.unguarded
	}
	return s
}

// OpenBackup streams an object of an etcd backup, which holds every Secret of its cluster. Only internal/etcdbackup calls it.
// The error wraps [io/fs.ErrNotExist] if there is no such object.
func OpenBackup(ctx context.Context, s Store, key string) (io.ReadCloser, error) {
	switch store := unguardedStore(s).(type) {
	case localStore:
		return store.root.Open(key)
	case bucket:
		out, err := store.client.GetObject(ctx, &s3.GetObjectInput{
			Bucket: aws.String(store.name),
			Key:    aws.String(store.fullKey(key)),
		})
		if err != nil {
			return nil, store.wrapError("read", key, wrapNotExist(err))
		}
		return out.Body, nil
	default:
		return nil, fmt.Errorf("read %s: backups can only be read from a bucket or a directory", key)
	}
}
