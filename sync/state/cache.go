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
)

// cached is a document in the cache directory.
type cached struct {
	// ETag is of the version in S3 that Data is based on.
	ETag string `json:"etag,omitempty"`
	// SHA256 is of Data, so that damage is detected even if it leaves valid JSON.
	SHA256 string          `json:"sha256"`
	Data   json.RawMessage `json:"data,omitempty"`
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func (d *Document) cacheFile() string {
	return filepath.Join(d.session.cfg.CacheDir, filepath.FromSlash(d.name))
}

// readCache leaves the document empty if its copy is missing or damaged.
func (d *Document) readCache() {
	var c cached
	data, err := os.ReadFile(d.cacheFile())
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	if err == nil && c.SHA256 != checksum(c.Data) {
		err = errors.New("its checksum is wrong")
	}
	switch {
	case err == nil:
		d.data = c.Data
		d.etag = c.ETag
	case !errors.Is(err, fs.ErrNotExist):
		d.session.cfg.Log.Warn("ignoring a damaged file in the state directory", "file", d.cacheFile(), "error", err)
	}
}

func (d *Document) writeCache() error {
	data, err := json.Marshal(cached{ETag: d.etag, SHA256: checksum(d.data), Data: d.data})
	if err != nil {
		return err
	}
	return durable.WriteCache(d.session.cfg.CacheDir, d.cacheFile(), data)
}
