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
	var cached cachedDocument
	data, err := os.ReadFile(d.cacheFile())
	if err == nil {
		err = format.Unmarshal(d.cacheFile(), data, &cached)
	}
	if err == nil && cached.SHA256 != checksum(cached.Data) {
		err = errors.New("its checksum is wrong")
	}

	switch {
	case err == nil:
		d.data = cached.Data
		d.etag = cached.ETag
	case format.IsTooNew(err):
		return err
	case !errors.Is(err, fs.ErrNotExist):
		d.session.cfg.Log.Warn("ignoring a damaged file in the state directory", "file", d.cacheFile(), "error", err)
	}
	return nil
}

func (d *Document) writeCache() error {
	data, err := format.Marshal(cachedDocument{ETag: d.etag, SHA256: checksum(d.data), Data: d.data})
	if err != nil {
		return err
	}
	return durable.WriteCache(d.session.cfg.CacheDir, d.cacheFile(), data)
}
