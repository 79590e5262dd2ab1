// Package statetest stores state for tests without S3.
package statetest

import (
	"context"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
)

// Session returns a session that stores its documents only in dir.
func Session(t testing.TB, dir string) *state.Session {
	session := state.NewSession(t.Context(), state.SessionConfig{CacheDir: dir, Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(session.Close)
	return session
}

// Document opens a document that is stored only in file, like the documents of a plan-only service. Opening the same file again
// simulates a restart.
func Document(t testing.TB, file string) *state.Document {
	t.Helper()
	d, err := Session(t, filepath.Dir(file)).Open(filepath.Base(file))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Bucket is an in-memory [kopsstore.Notes] with the conditional writes of S3. The zero value is an empty bucket.
type Bucket struct {
	mu       sync.Mutex
	objects  map[string][]byte
	requests int
}

// Requests returns the number of calls so far.
func (b *Bucket) Requests() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.requests
}

// List implements [kopsstore.Notes].
func (b *Bucket) List(ctx context.Context, prefix string) (found []kopsstore.Object, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		if strings.HasPrefix(key, prefix) {
			found = append(found, kopsstore.Object{Key: key, Digest: b.etag(key)})
		}
	}
	return found, ctx.Err()
}

// Get implements [kopsstore.Notes].
func (b *Bucket) Get(ctx context.Context, key string) ([]byte, string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	if err := ctx.Err(); err != nil {
		return nil, "", err
	}
	if b.etag(key) == "" {
		return nil, "", fs.ErrNotExist
	}
	return slices.Clone(b.objects[key]), b.etag(key), nil
}

// Put implements [kopsstore.Notes].
func (b *Bucket) Put(ctx context.Context, key string, data []byte, etag string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	if err := ctx.Err(); err != nil {
		return "", err
	}
	if etag != kopsstore.AnyETag && etag != b.etag(key) {
		return "", fs.ErrExist
	}
	if b.objects == nil {
		b.objects = map[string][]byte{}
	}
	b.objects[key] = slices.Clone(data)
	return b.etag(key), nil
}

// Delete implements [kopsstore.Notes].
func (b *Bucket) Delete(ctx context.Context, key string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	delete(b.objects, key)
	return ctx.Err()
}

func (b *Bucket) etag(key string) string {
	if data, found := b.objects[key]; found {
		return kopsstore.DigestOf(data)
	}
	return ""
}
