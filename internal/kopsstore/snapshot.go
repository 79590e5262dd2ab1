package kopsstore

import (
	"context"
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
// send. The key is a verb and its object, such as "stat URL", and each verb must always be used with the same T.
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
