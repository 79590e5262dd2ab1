package durable

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/gofrs/flock"
	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// A Cache holds results that can be computed again, as JSON, in memory and in a directory. It is safe for concurrent use, also
// by several processes. A failure of the disk is a cache miss.
type Cache struct {
	// Dir may be empty, for a cache in memory only.
	Dir string
	// MaxBytes bounds the directory; zero means 64 MiB.
	MaxBytes int64

	mu          sync.Mutex
	memory      map[string][]byte
	memoryBytes int
	// bytesUntilPrune is how many bytes may be written before the directory is pruned again.
	bytesUntilPrune int64
}

// Size limits of a [Cache]. They are needed because its keys may come from hostile input.
const (
	maxMemoryBytes = 16 << 20
	maxDiskBytes   = 64 << 20
	// blockBytes is the disk space that the smallest file takes.
	blockBytes = 4096
)

// Load decodes the cached result for key into value, and reports whether it found one. The key must be a valid file name.
func (c *Cache) Load(key string, value any) bool {
	c.mu.Lock()
	data, isInMemory := c.memory[key]
	c.mu.Unlock()

	if c.Dir != "" {
		file := filepath.Join(c.Dir, key)
		_ = unix.Utimes(file, nil) // pruning goes by this time, and must keep what is in use
		if !isInMemory {
			data, _ = os.ReadFile(file) // a failed read fails to decode below, which is a cache miss
		}
	}
	if err := json.Unmarshal(data, value); err != nil {
		return false
	}

	// A result that was stored during the read is newer than the file's.
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.memory[key] == nil {
		c.storeInMemory(key, data)
	}
	return true
}

// Store saves a result. If the directory gets too large, the files that have been unused for longest are removed.
func (c *Cache) Store(key string, value any) {
	data, err := json.Marshal(value)
	if err != nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.storeInMemory(key, data)
	if c.Dir == "" {
		return
	}

	file := filepath.Join(c.Dir, key)
	if stored, _ := os.ReadFile(file); bytes.Equal(stored, data) {
		_ = unix.Utimes(file, nil)
		return
	}
	if err := WriteCache(c.Dir, file, data); err != nil {
		return
	}

	c.bytesUntilPrune -= max(int64(len(data)), blockBytes)
	if c.bytesUntilPrune < 0 {
		c.pruneDir()
	}
}

// Lock waits until no other goroutine or process holds the lock of key, so that an expensive result is computed only once. It
// locks nothing if the cache has no usable directory.
func (c *Cache) Lock(key string) (unlock func()) {
	if c.Dir == "" || os.MkdirAll(c.Dir, 0o700) != nil {
		return func() {}
	}

	lock := flock.New(filepath.Join(c.Dir, key+".lock"))
	if err := lock.Lock(); err != nil {
		return func() {}
	}
	return func() {
		_ = os.Remove(lock.Path()) // racy, but at worst two callers compute the result at once
		_ = lock.Unlock()
	}
}

// storeInMemory adds an entry to the in-memory cache. If that exceeds maxMemoryBytes, all other entries are dropped.
func (c *Cache) storeInMemory(key string, data []byte) {
	c.memoryBytes += len(data) - len(c.memory[key])
	if c.memory == nil || c.memoryBytes > maxMemoryBytes {
		c.memory = map[string][]byte{}
		c.memoryBytes = len(data)
	}
	c.memory[key] = data
}

// pruneDir removes the longest unused files until a sixteenth of the size limit is free. The headroom avoids listing a
// full directory on every write.
func (c *Cache) pruneDir() {
	limit := cmp.Or(c.MaxBytes, maxDiskBytes)
	headroom := limit / 16
	c.bytesUntilPrune = headroom

	entries, _ := os.ReadDir(c.Dir) // files that cannot be listed are kept
	var files []os.FileInfo
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && !info.IsDir() {
			files = append(files, info)
		}
	}
	newestFirst := func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) }
	slices.SortFunc(files, newestFirst)

	var total int64
	for _, file := range files {
		total += max(file.Size(), blockBytes)
		if total > limit-headroom {
			_ = os.Remove(filepath.Join(c.Dir, file.Name())) // the next call tries again
		}
	}
}

// WriteCache atomically replaces a file under root, without fsync. root must hold only data that can be rebuilt, because
// anything in the way is removed: a directory in place of the file, or a file in place of a directory.
func WriteCache(root, file string, data []byte) error {
	if err := MakeCacheDir(root, filepath.Dir(file)); err != nil {
		return err
	}

	if info, err := os.Lstat(file); err == nil && !info.Mode().IsRegular() {
		_ = os.RemoveAll(file) // if this fails, the rename reports the error
	}

	pending, err := renameio.TempFile(filepath.Dir(file), file)
	if err != nil {
		return err
	}
	defer pending.Cleanup() //nolint:errcheck // the temporary file is gone after the rename

	// CloseAtomicallyReplace would wait for the disk, hundreds of times in a first plan.
	_, writeErr := pending.Write(data)
	if err := errors.Join(writeErr, pending.Close()); err != nil {
		return err
	}
	return os.Rename(pending.Name(), file)
}

// MakeCacheDir creates dir. Files below root that are in the way are removed; root itself never is.
func MakeCacheDir(root, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err == nil {
		return nil
	}

	rootPrefix := filepath.Clean(root) + string(filepath.Separator)
	for current := filepath.Clean(dir); strings.HasPrefix(current, rootPrefix); current = filepath.Dir(current) {
		if info, err := os.Lstat(current); err == nil && !info.IsDir() {
			_ = os.Remove(current) // if this fails, MkdirAll reports the error
		}
	}
	return os.MkdirAll(dir, 0o700)
}
