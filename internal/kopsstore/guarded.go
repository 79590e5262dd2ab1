package kopsstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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

// guardedStore wraps a store and refuses to read secrets. With a context from [WithSnapshot], it sends each request only once and
// reuses the response.
type guardedStore struct {
	Store
	// url identifies the store among the cached responses. It ends with a slash.
	url string
}

func (g guardedStore) Read(ctx context.Context, key string) ([]byte, error) {
	if holdsSecrets(key) {
		return nil, fmt.Errorf("read %s: %w", g.objectURL(key), ErrSecret)
	}
	return requestOnce(ctx, "read "+g.url+key, func() ([]byte, error) { return g.readListed(ctx, key) })
}

func (g guardedStore) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	snap := snapshotOf(ctx)
	if snap == nil {
		return g.Store.Objects(ctx, prefix, after)
	}

	covering := snap.findOrAddListing(g.url, prefix, after)
	objects, err := covering.load(ctx, g.Store)
	if err != nil {
		return nil, err
	}

	// The listing is shared, and may cover more keys than were asked for.
	return slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return !isInRange(o.Key, prefix, after) }), nil
}

func (g guardedStore) Stat(ctx context.Context, key string) (Object, error) {
	return requestOnce(ctx, "stat "+g.url+key, func() (Object, error) { return g.Store.Stat(ctx, key) })
}

// readListed reads an object that the caller has checked is not a secret. It uses the cache only for the ETag that the
// context's snapshot has listed, so it never returns an outdated version.
func (g guardedStore) readListed(ctx context.Context, key string) ([]byte, error) {
	snap := snapshotOf(ctx)
	if snap == nil {
		return g.Store.Read(ctx, key)
	}
	covering := snap.findListing(g.url, key, "")
	if covering == nil {
		return g.Store.Read(ctx, key)
	}

	// Each version of an object has its own cache entry: its URL and its ETag, separated by a NUL.
	cacheKey := func(etag string) string { return g.url + key + "\x00" + etag }

	// The listing only saves a download, so the object is read even if the listing has failed.
	if objects, err := covering.load(ctx, g.Store); err == nil {
		i := slices.IndexFunc(objects, func(o Object) bool { return o.Key == key })
		if i < 0 {
			return nil, fmt.Errorf("read %s: %w", g.objectURL(key), fs.ErrNotExist)
		}
		if data, found := snap.cache.Load(cacheKey(objects[i].Digest)); found {
			return data, nil
		}
	}

	// The object may have changed since it was listed, so it is cached under the ETag of the download.
	data, etag, err := readWithETag(ctx, g.Store, key)
	if err != nil {
		return nil, err
	}
	if etag != "" {
		snap.cache.Store(cacheKey(etag), data)
	}
	return data, nil
}

// readWithETag returns the content of an object and its ETag without quotes. The ETag is empty for a local store.
func readWithETag(ctx context.Context, s Store, key string) (data []byte, etag string, err error) {
	store, innerKey := resolveMount(s, key)
	if b, isBucket := store.(bucket); isBucket {
		data, etag, err = b.Get(ctx, innerKey)
		return data, unquoteETag(etag), err
	}

	data, err = store.Read(ctx, innerKey)
	return data, "", err
}

// objectURL returns the location of an object, for error messages.
func (g guardedStore) objectURL(key string) string {
	store, innerKey := resolveMount(g.Store, key)
	if b, isBucket := store.(bucket); isBucket {
		return b.objectURL(innerKey)
	}
	return g.url + key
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
		return guarded.Store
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
