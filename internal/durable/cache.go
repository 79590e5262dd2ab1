package durable

import (
	"bytes"
	"cmp"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha512"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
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
	defer c.mu.Unlock()

	data, found := c.memory[key]
	if !found && c.Dir != "" {
		data, _ = os.ReadFile(filepath.Join(c.Dir, key)) // a failed read fails to decode below, which is a cache miss
	}
	if err := json.Unmarshal(data, value); err != nil {
		return false
	}

	c.storeInMemory(key, data)
	return true
}

// Store saves a result. If the directory gets too large, its oldest files are removed.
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
	if err := WriteCache(c.Dir, filepath.Join(c.Dir, key), data); err != nil {
		return
	}

	c.bytesUntilPrune -= max(int64(len(data)), blockBytes)
	if c.bytesUntilPrune < 0 {
		c.pruneDir()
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

// pruneDir removes the oldest files until a sixteenth of the size limit is free. The headroom avoids listing a full directory
// on every write.
func (c *Cache) pruneDir() {
	limit := cmp.Or(c.MaxBytes, maxDiskBytes)
	headroom := limit / 16
	c.bytesUntilPrune = headroom

	entries, _ := os.ReadDir(c.Dir) // files that cannot be listed are kept
	var files []os.FileInfo
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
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

	temporary := file + TempSuffix
	for _, name := range []string{file, temporary} {
		if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
			_ = os.RemoveAll(name) // if this fails, the write reports the error
		}
	}

	if err := os.WriteFile(temporary, data, 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, file)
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

// An EncryptedCache caches immutable data that may be confidential. Each entry is compressed, and encrypted with a secret derived
// from its cache key. A key must therefore include something that only an authorized reader gets from AWS, such as an ETag. The
// zero value caches nothing.
type EncryptedCache struct {
	Cache *Cache
	// Scope separates the entries of readers with different permissions.
	Scope string
}

// Load returns the data that was stored under the key. A corrupt entry is a cache miss.
func (c EncryptedCache) Load(key string) (data []byte, found bool) {
	if c.Cache == nil {
		return nil, false
	}
	name, aead, err := c.deriveCipher(key)
	if err != nil {
		return nil, false
	}

	var sealed []byte
	if !c.Cache.Load(name, &sealed) {
		return nil, false
	}

	compressed, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, false
	}
	data, err = io.ReadAll(flate.NewReader(bytes.NewReader(compressed)))
	if err != nil {
		return nil, false
	}
	return data, true
}

// Store saves data under the key.
func (c EncryptedCache) Store(key string, data []byte) {
	if c.Cache == nil {
		return
	}
	name, aead, err := c.deriveCipher(key)
	if err != nil {
		return
	}

	sealed := aead.Seal(nil, nil, compress(data), nil)
	c.Cache.Store(name, sealed)
}

// compress cannot fail: the level is valid, and a buffer accepts every write.
func compress(data []byte) []byte {
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestSpeed)
	_, _ = w.Write(data)
	_ = w.Close()
	return compressed.Bytes()
}

// deriveCipher hashes the scope and the key. One half of the hash is the entry's file name, and the other half is its AES key.
func (c EncryptedCache) deriveCipher(key string) (name string, aead cipher.AEAD, err error) {
	sum := sha512.Sum512([]byte(c.Scope + "\x00" + key))

	block, err := aes.NewCipher(sum[32:])
	if err != nil {
		return "", nil, fmt.Errorf("create an AES cipher: %w", err)
	}
	aead, err = cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return "", nil, fmt.Errorf("create a GCM cipher: %w", err)
	}
	return hex.EncodeToString(sum[:32]), aead, nil
}
