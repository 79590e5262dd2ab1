package kopsstore

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
)

// A snapshotStore answers from the snapshot of the context, and passes a request on if that has none; see [WithSnapshot]. It
// saves what it reads on disk, so it is only ever used behind a [guardedStore].
type snapshotStore struct {
	Store
	// url identifies the store among the cached responses. It ends with a slash.
	url string
}

func (s snapshotStore) Read(ctx context.Context, key string) ([]byte, error) {
	return requestOnce(ctx, "read "+s.url+key, func() ([]byte, error) { return s.readListed(ctx, key) })
}

func (s snapshotStore) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	snap := snapshotOf(ctx)
	if snap == nil {
		return s.Store.Objects(ctx, prefix, after)
	}

	covering := snap.findOrAddListing(s.url, prefix, after)
	objects, err := covering.load(ctx, s.Store)
	if err != nil {
		return nil, err
	}

	// The listing is shared, and may cover more keys than were asked for.
	return slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return !isInRange(o.Key, prefix, after) }), nil
}

func (s snapshotStore) Stat(ctx context.Context, key string) (Object, error) {
	return requestOnce(ctx, "stat "+s.url+key, func() (Object, error) { return s.Store.Stat(ctx, key) })
}

// readListed reads an object. It uses the cache only for the ETag that the context's snapshot has listed, so it
// never returns an outdated version.
func (s snapshotStore) readListed(ctx context.Context, key string) ([]byte, error) {
	snap := snapshotOf(ctx)
	if snap == nil {
		return s.Store.Read(ctx, key)
	}
	covering := snap.findListing(s.url, key, "")
	if covering == nil {
		return s.Store.Read(ctx, key)
	}

	// Each version of an object has its own cache entry: its URL and its ETag, separated by a NUL.
	cacheKey := func(etag string) string { return s.url + key + "\x00" + etag }

	// The listing only saves a download, so the object is read even if the listing has failed.
	if objects, err := covering.load(ctx, s.Store); err == nil {
		i := slices.IndexFunc(objects, func(o Object) bool { return o.Key == key })
		if i < 0 {
			return nil, fmt.Errorf("read %s: %w", objectURL(s.Store, s.url, key), fs.ErrNotExist)
		}
		if data, found := snap.cache.Load(cacheKey(objects[i].Digest)); found {
			return data, nil
		}
	}

	// The object may have changed since it was listed, so it is cached under the ETag of the download.
	data, etag, err := readWithETag(ctx, s.Store, key)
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
