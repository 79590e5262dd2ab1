package kopsstore

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/durable"
)

// A cluster's folder has thousands of etcd backups. Two S3 list requests cover everything else: the prefix AddonsFolder, and the
// keys after AfterBackups.
const (
	// AddonsFolder is the only folder that sorts before backups/.
	AddonsFolder = "addons/"
	// AfterBackups sorts after every key below backups/.
	AfterBackups = "backups0"
)

// A snapshot caches the state store's responses for the duration of one plan.
type snapshot struct {
	cache durable.EncryptedCache

	mu       sync.Mutex
	listings []*listing
	// responses has a func() (T, error) for each request other than a listing; see requestOnce.
	responses sync.Map
}

// A listing is a lazy request for the objects under url whose keys start with prefix and sort after the key after. It is sent
// once, by the first caller that needs it.
type listing struct {
	url, prefix, after string

	once    sync.Once
	objects []Object
	err     error
}

type snapshotKey struct{}

// WithSnapshot returns a context in which the stores of [Buckets.Open] send each request at most once. The result of a list
// request is reused for all keys that it covers, and an object is downloaded only if the cache lacks its listed ETag. The
// cluster's folder is listed as a whole as soon as any part of it is needed.
//
// Use the context for one plan only, because it does not see later writes. Reads of Quorate's own documents ([Notes]) are not
// cached.
func WithSnapshot(ctx context.Context, cache durable.EncryptedCache, cluster string) context.Context {
	url := folderURL(cluster)
	return context.WithValue(ctx, snapshotKey{}, &snapshot{
		cache:    cache,
		listings: []*listing{{url: url, prefix: AddonsFolder}, {url: url, after: AfterBackups}},
	})
}

func folderURL(url string) string { return strings.TrimRight(url, "/") + "/" }

// snapshotOf returns the context's snapshot, or nil if it has none.
func snapshotOf(ctx context.Context) *snapshot {
	s, _ := ctx.Value(snapshotKey{}).(*snapshot)
	return s
}

// requestOnce calls send at most once per snapshot and request key, and reuses the result. Without a snapshot it always calls
// send.
func requestOnce[T any](ctx context.Context, request string, send func() (T, error)) (T, error) {
	s := snapshotOf(ctx)
	if s == nil {
		return send()
	}

	stored, _ := s.responses.LoadOrStore(request, sync.OnceValues(send))
	sendOnce := stored.(func() (T, error))
	return sendOnce()
}

// findListing returns a listing that covers the requested keys, or nil if there is none.
func (s *snapshot) findListing(url, prefix, after string) *listing {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.findListingLocked(url, prefix, after)
}

// findOrAddListing returns a listing that covers the requested keys, and registers a new one if there is none.
func (s *snapshot) findOrAddListing(url, prefix, after string) *listing {
	s.mu.Lock()
	defer s.mu.Unlock()

	if found := s.findListingLocked(url, prefix, after); found != nil {
		return found
	}

	added := &listing{url: url, prefix: prefix, after: after}
	s.listings = append(s.listings, added)
	return added
}

func (s *snapshot) findListingLocked(url, prefix, after string) *listing {
	for _, l := range s.listings {
		startsEarlyEnough := l.after <= after || l.after < prefix
		if l.url == url && strings.HasPrefix(prefix, l.prefix) && startsEarlyEnough {
			return l
		}
	}
	return nil
}

// load sends the list request on the first call, and returns the same result on every call.
func (l *listing) load(ctx context.Context, store Store) ([]Object, error) {
	l.once.Do(func() { l.objects, l.err = store.Objects(ctx, l.prefix, l.after) })
	return l.objects, l.err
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

	// The listing only saves a download, so the object is read even if the listing has failed.
	cacheKey := func(etag string) string { return g.url + key + "\x00" + etag }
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
