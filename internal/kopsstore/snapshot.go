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

// Two listings show all of a cluster's folder but the backups of etcd, of which it has thousands.
const (
	// AddonsFolder is the only one that sorts before the backups.
	AddonsFolder = "addons/"
	// AfterBackups sorts after every key below backups/.
	AfterBackups = "backups0"
)

// A snapshot is what one plan has seen of the state stores.
type snapshot struct {
	cache durable.SealedCache

	mu       sync.Mutex
	listings []*listing
	// answers has a func() (T, error) for each request but listings; see askOnce.
	answers sync.Map
}

// A listing is sent by the first caller that needs it.
type listing struct {
	url, prefix, after string

	once    sync.Once
	objects []Object
	err     error
}

type snapshotKey struct{}

// WithSnapshot returns a context in which the stores of [Buckets.Open] send no request twice. A listing answers for all keys that it
// covers, and an object is downloaded only if the cache lacks the ETag that was listed. The folder of the cluster is
// listed as a whole when any of it is needed. The context is for one plan: it does not see later writes. [Notes] ignore it.
func WithSnapshot(ctx context.Context, cache durable.SealedCache, cluster string) context.Context {
	url := folderURL(cluster)
	return context.WithValue(ctx, snapshotKey{}, &snapshot{cache: cache, listings: []*listing{{url: url, prefix: AddonsFolder}, {url: url, after: AfterBackups}}})
}

func folderURL(url string) string { return strings.TrimRight(url, "/") + "/" }

// snapshotOf is nil outside of a plan.
func snapshotOf(ctx context.Context) *snapshot {
	s, _ := ctx.Value(snapshotKey{}).(*snapshot)
	return s
}

// askOnce sends a request once for each snapshot. Without a snapshot it always does.
func askOnce[T any](ctx context.Context, request string, ask func() (T, error)) (T, error) {
	s := snapshotOf(ctx)
	if s == nil {
		return ask()
	}
	answer, _ := s.answers.LoadOrStore(request, sync.OnceValues(ask))
	return answer.(func() (T, error))()
}

// findListing returns one that covers the range, or nil. With add, it adds one that is missing.
func (s *snapshot) findListing(url, prefix, after string, add bool) *listing {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.listings {
		if l.url == url && strings.HasPrefix(prefix, l.prefix) && (l.after <= after || l.after < prefix) {
			return l
		}
	}
	if !add {
		return nil
	}
	s.listings = append(s.listings, &listing{url: url, prefix: prefix, after: after})
	return s.listings[len(s.listings)-1]
}

func (l *listing) load(ctx context.Context, store Store) ([]Object, error) {
	l.once.Do(func() { l.objects, l.err = store.Objects(ctx, l.prefix, l.after) })
	return l.objects, l.err
}

func (c closed) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	s := snapshotOf(ctx)
	if s == nil {
		return c.Store.Objects(ctx, prefix, after)
	}
	objects, err := s.findListing(c.url, prefix, after, true).load(ctx, c.Store)
	return slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return !strings.HasPrefix(o.Key, prefix) || o.Key <= after }), err
}

func (c closed) Stat(ctx context.Context, key string) (Object, error) {
	return askOnce(ctx, "stat "+c.url+key, func() (Object, error) { return c.Store.Stat(ctx, key) })
}

// readListed reads an object that is no secret. The cache answers only for an ETag that this snapshot has listed.
func (c closed) readListed(ctx context.Context, key string) ([]byte, error) {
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

// readWithETag returns no ETag for what is not in a bucket.
func readWithETag(ctx context.Context, s Store, key string) (data []byte, etag string, err error) {
	if m, is := s.(mounted); is {
		s, key = m.at(key)
	}
	if b, is := s.(bucket); is {
		data, etag, err = b.Get(ctx, key)
		return data, strings.Trim(etag, `"`), err
	}
	data, err = s.Read(ctx, key)
	return data, "", err
}
