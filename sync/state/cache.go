package state

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/format"
)

// cachedDocument is the format of a document in the cache directory.
type cachedDocument struct {
	// ETag identifies the version in S3 that Data is based on.
	ETag string `json:"etag,omitempty"`
	// SHA256 is the checksum of Data. It detects damage even if the file is still valid JSON.
	SHA256 string          `json:"sha256"`
	Data   json.RawMessage `json:"data,omitempty"`
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func (d *Document) cacheFile() string {
	return filepath.Join(d.session.cfg.CacheDir, filepath.FromSlash(d.name))
}

// readCache loads the document from the cache directory. It leaves the document empty if the file is missing or damaged. It fails
// only if a newer release wrote the file, which may have changes that S3 lacks.
func (d *Document) readCache() error {
	cached, err := readCacheFile(d.cacheFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if format.IsTooNew(err) {
		return err
	}
	if err != nil {
		d.session.cfg.Log.Warn("ignoring a damaged file in the state directory", "file", d.cacheFile(), "error", err)
		return nil
	}

	d.data = cached.Data
	d.etag = cached.ETag
	return nil
}

// readCacheFile decodes a cached document, and verifies its checksum.
func readCacheFile(file string) (cachedDocument, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return cachedDocument{}, err
	}

	var cached cachedDocument
	if err := format.Unmarshal(file, data, &cached); err != nil {
		return cachedDocument{}, err
	}
	if cached.SHA256 != checksum(cached.Data) {
		return cachedDocument{}, errors.New("its checksum is wrong")
	}
	return cached, nil
}

func (d *Document) writeCache() error {
	data, err := format.Marshal(cachedDocument{ETag: d.etag, SHA256: checksum(d.data), Data: d.data})
	if err != nil {
		return fmt.Errorf("encode %s: %w", d.name, err)
	}
	return durable.WriteCache(d.session.cfg.CacheDir, d.cacheFile(), data)
}
