package kopsstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// An Opener opens a folder of a state store by its URL. [Buckets] implements it.
type Opener interface {
	Open(ctx context.Context, url string) (Store, error)
}

// Mounts is an [Opener] for a cluster whose manifest has a separate keyStore or secretStore. It presents those stores as
// subfolders of the cluster's folder. Any other URL is opened unchanged.
type Mounts struct {
	Stores Opener
	// Base is the URL of the cluster's folder. CustomStores maps the name of each relocated subfolder, such as "pki", to its URL.
	Base         string
	CustomStores map[string]string
}

// Open returns the store at a URL. The store refuses to read secrets, including those in the mounted folders.
func (m Mounts) Open(ctx context.Context, url string) (Store, error) {
	home, err := m.Stores.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	if url != m.Base || len(m.CustomStores) == 0 {
		return home, nil
	}

	mounted := mountedStore{Store: unguardedStore(home), folders: map[string]Store{}}
	for name, customURL := range m.CustomStores {
		store, err := m.Stores.Open(ctx, customURL)
		if err != nil {
			return nil, fmt.Errorf("open the custom %s store: %w", name, err)
		}
		mounted.folders[name] = unguardedStore(store)
	}

	// The URL must differ from that of the plain folder, because cached responses are keyed by URL.
	return guard(mounted, fmt.Sprintf("%s (with %v)/", url, m.CustomStores)), nil
}

// mountedStore is a store with other stores mounted at some of its top-level folders. List ignores the mounts.
type mountedStore struct {
	Store
	folders map[string]Store
}

// resolveMount returns the store that holds a key of s, and the key within that store.
func resolveMount(s Store, key string) (Store, string) {
	m, hasMounts := s.(mountedStore)
	if !hasMounts {
		return s, key
	}

	folder, innerKey, _ := strings.Cut(key, "/")
	if store, isMounted := m.folders[folder]; isMounted {
		return store, innerKey
	}
	return m.Store, key
}

// objectURL returns the location of an object, for error messages. url is that of s.
func objectURL(s Store, url, key string) string {
	store, innerKey := resolveMount(s, key)
	if b, isBucket := store.(bucket); isBucket {
		return b.objectURL(innerKey)
	}
	return url + key
}

func (m mountedStore) Read(ctx context.Context, key string) ([]byte, error) {
	store, innerKey := resolveMount(m, key)
	return store.Read(ctx, innerKey)
}

func (m mountedStore) Stat(ctx context.Context, key string) (Object, error) {
	store, innerKey := resolveMount(m, key)
	object, err := store.Stat(ctx, innerKey)
	if err != nil {
		return Object{}, err
	}

	object.Key = key
	return object, nil
}

func (m mountedStore) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	all, err := m.Store.Objects(ctx, prefix, after)
	if err != nil {
		return nil, err
	}

	for name, store := range m.folders {
		// A mount hides what the cluster's folder has under the same name.
		all = slices.DeleteFunc(all, func(o Object) bool { return strings.HasPrefix(o.Key, name+"/") })

		objects, err := store.Objects(ctx, "", "")
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			o.Key = name + "/" + o.Key
			if isInRange(o.Key, prefix, after) {
				all = append(all, o)
			}
		}
	}

	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Key, b.Key) })
	return all, nil
}
