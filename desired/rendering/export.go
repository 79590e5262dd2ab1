package rendering

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
)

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
