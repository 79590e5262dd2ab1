package durable_test

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gofrs/flock"

	"github.com/quorate/quorate/internal/durable"
)

func TestEncryptedEntryLoadsOnlyWithItsKeyAndScope(t *testing.T) {
	dir := t.TempDir()
	open := func(scope string) durable.EncryptedCache {
		return durable.EncryptedCache{Cache: &durable.Cache{Dir: dir}, Scope: scope}
	}
	open("admin").Store("etag", []byte("secret"))
	if data, found := open("admin").Load("etag"); !found || string(data) != "secret" {
		t.Errorf("Load = %q, %v; want the stored secret", data, found)
	}
	if _, found := open("reader").Load("etag"); found {
		t.Error("the entry was loaded with another scope")
	}
	first, _ := filepath.Glob(filepath.Join(dir, "*"))
	ciphertext, err := os.ReadFile(first[0])
	if err != nil {
		t.Fatal(err)
	}
	open("admin").Store("other", []byte("other"))
	all, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, file := range all {
		if err := os.WriteFile(file, ciphertext, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if data, found := open("admin").Load("other"); found {
		t.Errorf("the entry was loaded under another key: %q", data)
	}
}

func TestACacheStaysWithinItsLimit(t *testing.T) {
	const limit = 256 << 10
	dir := t.TempDir()
	cache := &durable.Cache{Dir: dir, MaxBytes: limit}
	for i := range 100 {
		cache.Store(strconv.Itoa(i), bytes.Repeat([]byte(rand.Text()), 200))
		entries, _ := os.ReadDir(dir)
		var total int64
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				total += info.Size()
			}
		}
		if total == 0 || total > limit {
			t.Fatalf("the cache has %d bytes after %d entries, want more than 0 and at most the limit", total, i+1)
		}
	}
}

func TestAFullCacheKeepsWhatIsInUse(t *testing.T) {
	dir := t.TempDir()
	cache := &durable.Cache{Dir: dir, MaxBytes: 64 << 10}
	for age, key := range []string{"unused", "loaded", "stored again"} {
		cache.Store(key, "result")
		if err := os.Chtimes(filepath.Join(dir, key), time.Time{}, time.Now().Add(-time.Duration(age+1)*time.Hour)); err != nil {
			t.Fatal(err)
		}
	}

	cache.Load("loaded", new(string))
	cache.Store("stored again", "result")
	cache.Store("large", strings.Repeat("x", 50<<10))

	for key, want := range map[string]bool{"unused": false, "loaded": true, "stored again": true, "large": true} {
		if kept := (&durable.Cache{Dir: dir}).Load(key, new(string)); kept != want {
			t.Errorf("the entry %q was kept: %t, want %t", key, kept, want)
		}
	}
}

func TestTheLockOfAKeyExcludesOtherProcesses(t *testing.T) {
	dir := t.TempDir()
	unlock := (&durable.Cache{Dir: dir}).Lock("key")

	other := flock.New(filepath.Join(dir, "key.lock"))
	defer other.Close()
	if locked, err := other.TryLock(); locked || err != nil {
		t.Errorf("TryLock() = %t, %v while the key is locked, want false", locked, err)
	}

	unlock()
	if entries, _ := os.ReadDir(dir); len(entries) != 0 {
		t.Errorf("the directory has %v, want no lock file", entries)
	}
}
