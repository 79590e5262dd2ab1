package access

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/durable"
)

// maxAWSCacheBytes is enough for 1,000 clusters with kops's default addons.
const maxAWSCacheBytes = 256 << 20

// newAWSCache returns the cache for state store objects and launch template versions. With a simulated AWS the cache is in memory
// only, so that no other process reads its entries.
func newAWSCache(env Environment) *durable.Cache {
	if env.HTTP != nil {
		return &durable.Cache{}
	}

	cache := newUserCache("aws")
	cache.MaxBytes = maxAWSCacheBytes
	return cache
}

// newUserCache returns a cache in the named folder of the user's cache directory. Without such a directory, the cache is in
// memory.
func newUserCache(name string) *durable.Cache {
	dir, err := os.UserCacheDir()
	if err != nil {
		return &durable.Cache{}
	}
	return &durable.Cache{Dir: filepath.Join(dir, "quorate", name)}
}

// cacheOf returns the AWS cache scoped to the endpoint and the cluster's role, so that one role cannot see what only another may
// read.
func (a *Accounts) cacheOf(cluster string) durable.EncryptedCache {
	endpoint := os.Getenv("AWS_ENDPOINT_URL")
	role := a.awsOptions(cluster, "").RoleARN
	return durable.EncryptedCache{Cache: a.immutable, Scope: endpoint + " " + role}
}

// cacheTTL is how long readThroughCache keeps a value.
const cacheTTL = 5 * time.Minute

// A cacheEntry is the result of one read by readThroughCache.
type cacheEntry struct {
	value any
	// denied is the access-denied error if the role may not read the value.
	denied  error
	expires time.Time
}

type cachedKeysKey struct{}

// WithCachedKeys returns a context in which cached CA keys are used however old they are. It is meant for health probes. If a key
// was replaced, the probe fails and the reconcile that follows reads the key again.
func WithCachedKeys(ctx context.Context) context.Context {
	return context.WithValue(ctx, cachedKeysKey{}, true)
}

// readThroughCache returns the cached value for key, and calls read if it is missing or expired. If ctx is from [WithCachedKeys],
// as for health probes, entries never expire and a cached access-denied error is returned too. Otherwise a denied read is always
// retried.
func readThroughCache[T any](ctx context.Context, accounts *Accounts, key string, read func() (T, error)) (T, error) {
	if found, ok := accounts.cache.Load(key); ok {
		entry := found.(cacheEntry)
		acceptsStale := ctx.Value(cachedKeysKey{}) != nil
		isFresh := entry.denied == nil && time.Now().Before(entry.expires)
		if acceptsStale || isFresh {
			return entry.value.(T), entry.denied
		}
	}

	value, err := read()
	_, isDenied := awscall.DeniedAction(err)
	if err == nil || isDenied {
		accounts.cache.Store(key, cacheEntry{value: value, denied: err, expires: time.Now().Add(cacheTTL)})
	}
	return value, err
}
