package durable

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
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
