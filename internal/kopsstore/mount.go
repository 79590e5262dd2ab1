package kopsstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// An Opener opens a folder of a state store by its URL; [Buckets] does.
type Opener interface {
	Open(ctx context.Context, url string) (Store, error)
}

// Mounts opens the folder of one cluster as if all its files were in it, although its manifest has a keyStore or a
// secretStore elsewhere. Other URLs are opened as they are.
type Mounts struct {
	Stores Opener
	// Base is the URL of the cluster's folder, and Elsewhere are those of its folders that are not in it, by their usual names.
	Base      string
	Elsewhere map[string]string
}

// Open gives a store that opens no secret, wherever that is.
func (m Mounts) Open(ctx context.Context, url string) (Store, error) {
	home, err := m.Stores.Open(ctx, url)
	if err != nil || url != m.Base || len(m.Elsewhere) == 0 {
		return home, err
	}
	all := mounted{opened(home), map[string]Store{}}
	for name, url := range m.Elsewhere {
		store, err := m.Stores.Open(ctx, url)
		if err != nil {
			return nil, err
		}
		all.folders[name] = opened(store)
	}
	return closed{all, fmt.Sprintf("%s (with %v)/", url, m.Elsewhere)}, nil // it has other keys than the folder itself
}

// mounted is a store with other stores in the place of some folders. List shows only its own keys.
type mounted struct {
	Store
	folders map[string]Store
}

func (m mounted) at(key string) (Store, string) {
	if name, rest, _ := strings.Cut(key, "/"); m.folders[name] != nil {
		return m.folders[name], rest
	}
	return m.Store, key
}

func (m mounted) Read(ctx context.Context, key string) ([]byte, error) {
	store, key := m.at(key)
	return store.Read(ctx, key)
}

func (m mounted) Stat(ctx context.Context, key string) (Object, error) {
	store, there := m.at(key)
	o, err := store.Stat(ctx, there)
	o.Key = key
	return o, err
}

func (m mounted) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	all, err := m.Store.Objects(ctx, prefix, after)
	if err != nil {
		return nil, err
	}
	for name, store := range m.folders {
		all = slices.DeleteFunc(all, func(o Object) bool { return strings.HasPrefix(o.Key, name+"/") })
		objects, err := store.Objects(ctx, "", "")
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			if o.Key = name + "/" + o.Key; strings.HasPrefix(o.Key, prefix) && o.Key > after {
				all = append(all, o)
			}
		}
	}
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Key, b.Key) })
	return all, nil
}
