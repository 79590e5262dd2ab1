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
	response, _ := s.responses.LoadOrStore(request, sync.OnceValues(send))
	return response.(func() (T, error))()
}

// findListing returns a listing that covers the requested keys. If there is none, it registers a new one if add is set, and
// returns nil otherwise.
func (s *snapshot) findListing(url, prefix, after string, add bool) *listing {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, l := range s.listings {
		startsEarlyEnough := l.after <= after || l.after < prefix
		if l.url == url && strings.HasPrefix(prefix, l.prefix) && startsEarlyEnough {
			return l
		}
	}

	if !add {
		return nil
	}
	s.listings = append(s.listings, &listing{url: url, prefix: prefix, after: after})
	return s.listings[len(s.listings)-1]
}

// load sends the list request on the first call, and returns the same result on every call.
func (l *listing) load(ctx context.Context, store Store) ([]Object, error) {
	l.once.Do(func() { l.objects, l.err = store.Objects(ctx, l.prefix, l.after) })
	return l.objects, l.err
}

func (c guardedStore) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	s := snapshotOf(ctx)
	if s == nil {
		return c.Store.Objects(ctx, prefix, after)
	}
	objects, err := s.findListing(c.url, prefix, after, true).load(ctx, c.Store)
	return slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return !strings.HasPrefix(o.Key, prefix) || o.Key <= after }), err
}

func (c guardedStore) Stat(ctx context.Context, key string) (Object, error) {
	return requestOnce(ctx, "stat "+c.url+key, func() (Object, error) { return c.Store.Stat(ctx, key) })
}

// readListed reads an object that the caller has checked is not a secret. It uses the cache only for the ETag that the
// context's snapshot has listed, so it never returns an outdated version.
func (c guardedStore) readListed(ctx context.Context, key string) ([]byte, error) {
	var covering *listing
	s := snapshotOf(ctx)
	if s != nil {
		covering = s.findListing(c.url, key, "", false)
	}
	if covering == nil {
		return c.Store.Read(ctx, key)
	}

	cacheKey := func(etag string) string { return c.url + key + "\x00" + etag }
	if objects, err := covering.load(ctx, c.Store); err == nil {
		i := slices.IndexFunc(objects, func(o Object) bool { return o.Key == key })
		if i < 0 {
			return nil, fmt.Errorf("read %s%s: %w", c.url, key, fs.ErrNotExist)
		}
		if data, found := s.cache.Load(cacheKey(objects[i].Digest)); found {
			return data, nil
		}
	}

	data, etag, err := readWithETag(ctx, c.Store, key) // it may have changed since it was listed
	if err == nil && etag != "" {
		s.cache.Store(cacheKey(etag), data)
	}
	return data, err
}

// readWithETag returns the content of an object and its ETag without quotes. The ETag is empty for a local store.
func readWithETag(ctx context.Context, s Store, key string) (data []byte, etag string, err error) {
	if m, is := s.(mountedStore); is {
		s, key = m.resolve(key)
	}
	if b, is := s.(bucket); is {
		data, etag, err = b.Get(ctx, key)
		return data, strings.Trim(etag, `"`), err
	}
	data, err = s.Read(ctx, key)
	return data, "", err
}
