package rendering

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// cacheFormat is part of every cache key. Increment it when the responses that kops gets from Quorate's fake AWS or the format of
// an entry change.
const cacheFormat = 1

const (
	// cacheLifetime is how long an unused entry is kept: longer than any rollout, and any wait for approval.
	cacheLifetime = 30 * 24 * time.Hour
	// maxInMemory bounds the entries of a cache without a directory.
	maxInMemory = 256
	// clusterHashDigits is the length of the prefix that names the cluster in an entry's file name.
	clusterHashDigits = 32
)

// A cache keeps JSON documents by cluster and name. An entry may disappear at any time, so errors are ignored.
//
// A cluster is identified by its configBase. Entries are imported from state stores, and a pull request can name any bucket,
// so one cluster's entries must never answer for another's. Otherwise the author of a pull request could put a forged entry into
// a bucket of their own, and have it used as kops's output for a production cluster.
type cache struct {
	dir string

	mu       sync.Mutex
	inMemory map[string][]byte
	pruned   time.Time
}

// hashOf returns the hexadecimal SHA-256 of the values as JSON, together with cacheFormat.
func hashOf(values ...any) string {
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(append(values, cacheFormat)); err != nil {
		panic("a cache key is plain data: " + err.Error())
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func (c *cache) entryPath(cluster, name string) string {
	return filepath.Join(c.dir, hashOf(cluster)[:clusterHashDigits]+"-"+name+".json")
}

// read returns an entry's content, or nil if it is missing.
func (c *cache) read(cluster, name string) []byte {
	path := c.entryPath(cluster, name)
	if c.dir == "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.inMemory[path]
	}

	data, _ := os.ReadFile(path)
	_ = unix.Utimes(path, nil) // mark the entry as used, so that prune keeps it
	return data
}

// load decodes an entry, and reports whether it exists and is valid JSON. A power loss can leave a partial file.
func (c *cache) load(cluster, name string, into any) bool {
	return json.Unmarshal(c.read(cluster, name), into) == nil
}

// save stores value as JSON. It replaces the file atomically, and skips the write if the content is unchanged.
func (c *cache) save(cluster, name string, value any) {
	data, err := json.Marshal(value)
	if err != nil {
		return
	}
	if bytes.Equal(data, c.read(cluster, name)) {
		return
	}

	if c.dir == "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.inMemory == nil || len(c.inMemory) >= maxInMemory {
			c.inMemory = map[string][]byte{}
		}
		c.inMemory[c.entryPath(cluster, name)] = data
		return
	}

	_ = replaceFile(c.entryPath(cluster, name), data) // without the entry, kops runs again
}

// replaceFile writes a file through a temporary one in the same directory, which it creates if necessary.
func replaceFile(path string, data []byte) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	file, err := os.CreateTemp(dir, "new-*.json")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // it is gone after the rename

	if _, err := file.Write(data); err != nil {
		_ = file.Close()
		return err
	}
	if err := file.Close(); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

// lock takes a file lock for the entry, so that only one goroutine or process runs kops for it. It does nothing if the cache is
// in memory or the lock file cannot be created.
func (c *cache) lock(cluster, name string) (unlock func()) {
	if c.dir == "" {
		return func() {}
	}
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return func() {}
	}

	path := c.entryPath(cluster, name) + ".lock"
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return func() {}
	}

	for {
		err := unix.Flock(int(file.Fd()), unix.LOCK_EX)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	return func() {
		_ = os.Remove(path) // racy, but at worst two callers run kops at once
		_ = file.Close()
	}
}

// prune removes the entries that have been unused for cacheLifetime. It lists the entries of all clusters, so it runs at most
// hourly.
func (c *cache) prune() {
	c.mu.Lock()
	due := c.dir != "" && time.Since(c.pruned) > time.Hour
	if due {
		c.pruned = time.Now()
	}
	c.mu.Unlock()
	if !due {
		return
	}

	// The file system's clock may differ from this process's. The caller has just written to the directory, so its mtime is
	// "now".
	dir, err := os.Stat(c.dir)
	if err != nil {
		return
	}

	paths, _ := filepath.Glob(filepath.Join(c.dir, "*.json*"))
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		if dir.ModTime().Sub(info.ModTime()) > cacheLifetime {
			_ = os.Remove(path)
		}
	}
}

// loadOrRun returns the cached output of kops for a key, or runs kops and caches the output. If isCurrent is not nil, it decides
// whether a cached output is still valid. It adds the entry's name to j.entries.
func loadOrRun[T interface{ problems() []Problem }](
	j *job,
	command string,
	key any,
	isCurrent func(T) bool,
	run func() (T, error),
) (T, error) {
	cluster := j.documents.configBase
	name := command + "-" + hashOf(j.kops.Digest, key)
	j.entries = append(j.entries, name)

	load := func() (T, bool) {
		var output, zero T
		if !j.cache.load(cluster, name, &output) {
			return zero, false
		}
		if isCurrent != nil && !isCurrent(output) {
			return zero, false
		}
		return output, true
	}
	if output, found := load(); found {
		return output, nil
	}

	// Another caller may run kops while this one waits for the lock, so look again afterwards.
	unlock := j.cache.lock(cluster, name)
	defer unlock()
	if output, found := load(); found {
		return output, nil
	}

	output, err := run()
	if err != nil {
		var zero T
		return zero, err
	}

	// Do not cache a problem that names no field. It may be caused by this host, for example by a lack of memory.
	mayBeTemporary := slices.ContainsFunc(output.problems(), func(p Problem) bool { return p.Path == "" })
	if !mayBeTemporary {
		j.cache.save(cluster, name, output)
		j.cache.prune()
	}
	return output, nil
}

// IsCached reports whether the cache has the result of running kops on these manifests (a rendering) for the cluster with this
// configBase.
func (r *Renderer) IsCached(configBase string, manifests []string) bool {
	return len(r.cache.read(normalizeURL(configBase), factsEntry(manifests))) > 0
}

// usedEntries names the cache entries of the latest rendering of these manifests.
func (r *Renderer) usedEntries(configBase string, manifests []string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entriesByManifests[hashOf(normalizeURL(configBase), manifests)]
}

// Revision returns an identifier for the kops output that [Renderer.Export] would return. It is empty if there is nothing to
// export.
func (r *Renderer) Revision(configBase string, manifests []string) string {
	if entries := r.usedEntries(configBase, manifests); len(entries) > 0 {
		return hashOf(entries)
	}
	return ""
}

// Export returns the cache entries of the latest rendering of these manifests, as gzipped JSON. With them, another replica or a
// restarted pod plans the unchanged cluster without running kops. They have no credentials and no private keys.
func (r *Renderer) Export(configBase string, manifests []string) ([]byte, error) {
	cluster := normalizeURL(configBase)
	entries := map[string]json.RawMessage{}
	for _, name := range r.usedEntries(configBase, manifests) {
		if data := r.cache.read(cluster, name); json.Valid(data) {
			entries[name] = data
		}
	}

	var archive bytes.Buffer
	writer := gzip.NewWriter(&archive)
	if err := json.NewEncoder(writer).Encode(entries); err != nil {
		return nil, fmt.Errorf("encode the cached output of kops: %w", err)
	}
	if err := writer.Close(); err != nil {
		return nil, fmt.Errorf("compress the cached output of kops: %w", err)
	}
	return archive.Bytes(), nil
}

var entryNamePattern = regexp.MustCompile(`^[a-z]+(-[0-9a-f]{64})?$`)

// maxExportedEntries is more than one rendering uses: two for the manifests, one for the update, and two for the other inputs,
// such as the account and the VPC.
const maxExportedEntries = 8

// Import adds what [Renderer.Export] returned to the cache of the cluster with this configBase.
func (r *Renderer) Import(configBase string, archive []byte) error {
	reader, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return fmt.Errorf("decompress the exported output of kops: %w", err)
	}

	var entries map[string]json.RawMessage
	if err := json.NewDecoder(io.LimitReader(reader, maxOutputBytes)).Decode(&entries); err != nil {
		return fmt.Errorf("decode the exported output of kops: %w", err)
	}
	if len(entries) > maxExportedEntries {
		return errNotAnExport
	}

	for name, data := range entries {
		if !entryNamePattern.MatchString(name) {
			return errNotAnExport
		}
		r.cache.save(normalizeURL(configBase), name, data)
	}
	return nil
}

var errNotAnExport = errors.New("it is not an export of kops's output")
