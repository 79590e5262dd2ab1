package state

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/format"
)

// A Document is one JSON value of a [Session].
type Document struct {
	session *Session
	name    string

	mu   sync.Mutex
	data json.RawMessage
	// etag identifies the version in S3 that data is based on. dirty is set while data has not been uploaded.
	etag  string
	dirty bool
}

// storedDocument is the format of a document in S3.
type storedDocument struct {
	Term string          `json:"term"`
	Data json.RawMessage `json:"data,omitempty"`
}

// Load decodes the document into value. It leaves value unchanged if the document is empty. It makes no request.
func (d *Document) Load(value any) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if len(d.data) == 0 {
		return nil
	}
	if err := json.Unmarshal(d.data, value); err != nil {
		return fmt.Errorf("%s in the service's state is damaged; restore an earlier version of the object, or delete it: %w", d.name, err)
	}
	return nil
}

// Save replaces the document. It writes the cache and does not wait for S3; see [Document.Flush]. It fails if value cannot be
// encoded or is too large, or if the cache cannot be written and there is no store.
func (d *Document) Save(value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode %s: %w", d.name, err)
	}
	if len(data) > maxDocument {
		return fmt.Errorf("%s is too large to be saved: it has %d bytes", d.name, len(data))
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if bytes.Equal(data, d.data) {
		return nil
	}

	before := d.data
	d.data = data
	d.dirty = true

	// With a store, a failure of the cache is ignored: the upload saves the change, and reports its own errors.
	if err := d.writeCache(); err != nil && d.session.cfg.Store == nil {
		d.data = before // the cache is the only copy
		return fmt.Errorf("save %s: %w", d.name, err)
	}

	// If the channel is full, the upload loop is already due to wake.
	select {
	case d.session.wake <- struct{}{}:
	default:
	}
	return nil
}

// Flush returns once S3 has every saved change of this document and of the other documents of its session.
func (d *Document) Flush() error { return d.session.Flush() }

// loadAndStamp reads the document from S3, and writes it back with this term. It retries after a conflict, because the previous
// leader's last upload may arrive between the read and the write.
func (d *Document) loadAndStamp() error {
	ctx, cancel := d.session.requestContext()
	defer cancel()

	local := cachedDocument{ETag: d.etag, Data: d.data}
	for attempt := 1; ; attempt++ {
		remote, etag, err := readDocument[storedDocument](ctx, d.session.cfg.Store, d.name)
		if err != nil {
			return err
		}

		data := remote.Data
		cacheIsCurrent := etag == local.ETag
		seedsStore := etag == "" && d.session.cfg.Seed
		if local.Data != nil && (cacheIsCurrent || seedsStore) {
			data = local.Data
		}

		stamped, err := d.putWithTerm(ctx, data, etag)
		if errors.Is(err, fs.ErrExist) && attempt < maxAttempts {
			continue
		}
		if err != nil {
			return err
		}

		d.data = data
		d.etag = stamped
		_ = d.writeCache() // the document is safe in S3
		return nil
	}
}

// uploadIfDirty writes the document to S3 if it has changed. A change that is saved during the upload leaves it dirty.
func (d *Document) uploadIfDirty() error {
	d.mu.Lock()
	data := d.data
	etag := d.etag
	dirty := d.dirty
	d.mu.Unlock()
	if !dirty {
		return nil
	}

	ctx, cancel := d.session.requestContext()
	defer cancel()
	next, err := d.putWithTerm(ctx, data, etag)
	if errors.Is(err, fs.ErrExist) {
		next, err = d.resolveConflict(ctx, data)
	}
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.etag = next
	d.dirty = !bytes.Equal(data, d.data)
	_ = d.writeCache() // the document is safe in S3
	return nil
}

// resolveConflict handles a failed conditional write, and returns the new ETag. It writes again if the document was deleted, or
// was last written by this term in an upload whose response was lost. Otherwise it returns [ErrDeposed].
func (d *Document) resolveConflict(ctx context.Context, data json.RawMessage) (string, error) {
	remote, etag, err := readDocument[storedDocument](ctx, d.session.cfg.Store, d.name)
	if err != nil {
		return "", err
	}
	if etag != "" && remote.Term != d.session.cfg.Term {
		return "", ErrDeposed
	}
	return d.putWithTerm(ctx, data, etag)
}

// putWithTerm writes data together with the term, on condition that the object still has the ETag. It returns the new ETag.
func (d *Document) putWithTerm(ctx context.Context, data json.RawMessage, etag string) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", fmt.Errorf("%s was not written before the leader's lease expired or the request timed out: %w", d.name, err)
	}

	body, err := format.Marshal(storedDocument{Term: d.session.cfg.Term, Data: data})
	if err != nil {
		return "", fmt.Errorf("encode %s: %w", d.name, err)
	}
	return d.session.cfg.Store.writeIfMatch(ctx, d.name, body, etag)
}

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
