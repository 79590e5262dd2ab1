package kopsstore

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
)

// localStore is a [Store] in a local directory.
type localStore struct{ root fs.FS }

func (localStore) Region() string { return "" }

func (f localStore) List(_ context.Context, folder string) ([]string, error) {
	var keys []string
	err := fs.WalkDir(f.root, path.Clean("./"+folder), func(name string, entry fs.DirEntry, err error) error {
		// As in S3, a folder that does not exist is empty. Only the store itself must exist.
		if errors.Is(err, fs.ErrNotExist) && name != "." {
			return nil
		}
		if err != nil {
			return err
		}

		if !entry.IsDir() {
			keys = append(keys, filepath.ToSlash(name))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	slices.Sort(keys)
	return keys, nil
}

func (f localStore) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	// The prefix may end in the middle of a name, so the whole folder of such a name is listed.
	keys, err := f.List(ctx, path.Dir(prefix))
	if err != nil {
		return nil, err
	}

	var found []Object
	for _, key := range keys {
		if !isInRange(key, prefix, after) {
			continue
		}

		// One file that cannot be examined must not hide the others. It is listed without a size, and reading it gives the error.
		object := Object{Key: key}
		if info, err := fs.Stat(f.root, key); err == nil {
			object.Size = info.Size()
		}
		found = append(found, object)
	}
	return found, nil
}

func (f localStore) Stat(_ context.Context, key string) (Object, error) {
	if _, err := fs.Stat(f.root, key); err != nil {
		return Object{}, err
	}
	return Object{Key: key}, nil
}

func (f localStore) Read(_ context.Context, key string) ([]byte, error) {
	return fs.ReadFile(f.root, key)
}
