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

	mu     sync.Mutex
	memory map[string][]byte
	bytes  int
	// allowance is how many bytes may be written before the directory is measured again.
	allowance int64
}

// Bounds of a [Cache]. Its keys may come from hostile input.
const (
	maxMemoryBytes = 16 << 20
	maxDiskBytes   = 64 << 20
	// blockBytes is what the smallest file takes on disk.
	blockBytes = 4096
)

// Load reports whether it has decoded a result into value. The key must be a file name.
func (c *Cache) Load(key string, value any) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	data, found := c.memory[key]
	if !found && c.Dir != "" {
		data, _ = os.ReadFile(filepath.Join(c.Dir, key)) // no data is no JSON
	}
	if json.Unmarshal(data, value) != nil {
		return false
	}
	c.remember(key, data)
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
	c.remember(key, data)
	if c.Dir == "" || WriteCache(c.Dir, filepath.Join(c.Dir, key), data) != nil {
		return
	}
	if c.allowance -= max(int64(len(data)), blockBytes); c.allowance < 0 {
		c.prune()
	}
}

func (c *Cache) remember(key string, data []byte) {
	if c.bytes += len(data) - len(c.memory[key]); c.memory == nil || c.bytes > maxMemoryBytes {
		c.memory = map[string][]byte{}
		c.bytes = len(data)
	}
	c.memory[key] = data
}

// prune leaves room for a sixteenth of the limit, so that a full directory is not listed for every write.
func (c *Cache) prune() {
	limit := cmp.Or(c.MaxBytes, maxDiskBytes)
	c.allowance = limit / 16
	entries, _ := os.ReadDir(c.Dir) // what cannot be listed stays
	var files []os.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var total int64
	for _, f := range files {
		if total += max(f.Size(), blockBytes); total > limit-c.allowance {
			_ = os.Remove(filepath.Join(c.Dir, f.Name())) // the next call tries again
		}
	}
}
