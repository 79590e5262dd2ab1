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
	"sync/atomic"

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
	// damaged is content that could not be decoded, until S3 has a copy of it.
	damaged []byte
	// goesFirst is set by [Document.UploadFirst].
	goesFirst atomic.Bool
}

// storedDocument is the format of a document in S3.
type storedDocument struct {
	Term string          `json:"term"`
	Data json.RawMessage `json:"data,omitempty"`
}

// Load decodes a document into value, without a request. It leaves value unchanged if the document is empty or damaged. A damaged
// one is kept aside and begins anew, because an error would stop every cluster; [Session.ListDamaged] reports it.
func Load[T any](d *Document, value *T) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.data) == 0 {
		return
	}

	// A failure can leave a value half decoded, so another one goes first.
	err := json.Unmarshal(d.data, new(T))
	if err == nil {
		err = json.Unmarshal(d.data, value)
	}
	if err == nil {
		return
	}

	d.session.cfg.Log.Error("a document of the service is damaged, and begins anew", "document", d.name, "error", err)
	if d.session.cfg.Store == nil {
		d.keepCacheAside()
		return
	}

	// The copy has an envelope, so that an operator can put it in the document's place. It encodes, because it was decoded from one.
	d.damaged, _ = format.Marshal(storedDocument{Term: d.session.cfg.Term, Data: d.data})
	d.data = nil
	d.dirty = true
	d.session.wakeUploads()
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

	d.session.wakeUploads()
	return nil
}

// UploadFirst makes each saved change of this document reach S3 before any later change of an ordinary document.
func (d *Document) UploadFirst() { d.goesFirst.Store(true) }

// Flush returns once S3 has every saved change of this document and of the other documents of its session.
func (d *Document) Flush() error { return d.session.Flush() }

// loadAndStamp reads the document from S3, and writes it back with this term. It retries after a conflict, because the previous
// leader's last upload may arrive between the read and the write.
func (d *Document) loadAndStamp() error {
	ctx, cancel := d.session.requestContext()
	defer cancel()

	local := cachedDocument{ETag: d.etag, Data: d.data}
	for attempt := 1; ; attempt++ {
		remote, version, err := readOrKeepAside[storedDocument](ctx, d.session.cfg.Store, d.name)
		if err != nil {
			return err
		}
		if version.keptIn != "" {
			d.session.cfg.Log.Error("a document of the service is damaged, and begins anew", "document", d.name, "copy", version.keptIn)
			d.session.addCopy(version.keptIn)
		}

		etag := version.etag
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

// A change is the content of a document at one moment, which S3 does not have yet.
type change struct {
	doc     *Document
	data    json.RawMessage
	etag    string
	damaged []byte
}

// listChanges returns the present content of those documents that have changed.
func listChanges(documents []*Document) (changes []change) {
	for _, d := range documents {
		d.mu.Lock()
		if d.dirty {
			changes = append(changes, change{doc: d, data: d.data, etag: d.etag, damaged: d.damaged})
		}
		d.mu.Unlock()
	}
	return changes
}

// upload writes the change to S3. A later change leaves the document dirty.
func (c change) upload() error {
	d, data, etag, damaged := c.doc, c.data, c.etag, c.damaged

	ctx, cancel := d.session.requestContext()
	defer cancel()
	if damaged != nil {
		key, err := d.session.cfg.Store.keepAside(ctx, d.name, damaged)
		if err != nil {
			return err
		}
		d.session.addCopy(key)
	}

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
	if bytes.Equal(damaged, d.damaged) {
		d.damaged = nil
	}
	d.dirty = !bytes.Equal(data, d.data)
	_ = d.writeCache() // the document is safe in S3
	return nil
}

// resolveConflict handles a failed conditional write, and returns the new ETag. It writes again if the document was deleted or
// damaged, or was last written by this term in an upload whose response was lost. Otherwise it returns [ErrDeposed].
func (d *Document) resolveConflict(ctx context.Context, data json.RawMessage) (string, error) {
	remote, version, err := readOrKeepAside[storedDocument](ctx, d.session.cfg.Store, d.name)
	if err != nil {
		return "", err
	}

	isIntact := version.etag != "" && version.keptIn == ""
	if isIntact && remote.Term != d.session.cfg.Term {
		return "", ErrDeposed
	}
	if version.keptIn != "" {
		d.session.cfg.Log.Warn("a document of the service was damaged, and is written again", "document", d.name, "copy", version.keptIn)
	}
	return d.putWithTerm(ctx, data, version.etag)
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
		d.keepCacheAside()
		return nil
	}

	d.data = cached.Data
	d.etag = cached.ETag
	return nil
}

// keepCacheAside copies the cached file before it is overwritten, because it may have changes that S3 lacks.
func (d *Document) keepCacheAside() {
	data, err := os.ReadFile(d.cacheFile())
	if err == nil {
		err = durable.WriteCache(d.session.cfg.CacheDir, d.cacheFile()+".damaged", data)
	}
	if err != nil {
		d.session.cfg.Log.Warn("cannot keep a copy of a damaged file", "file", d.cacheFile(), "error", err)
	}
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

	// The checksum is of the content as it was written, before any migration.
	var written cachedDocument
	if err := json.Unmarshal(data, &written); err != nil {
		return cachedDocument{}, err
	}
	if written.SHA256 != checksum(written.Data) {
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
