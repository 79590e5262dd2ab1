package state

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/watchdog"
)

const (
	// requestTimeout bounds the upload or download of one document.
	requestTimeout = 5 * time.Second
	// retryInterval is the time until a failed upload is tried again.
	retryInterval = time.Second
	// maxDocument is the maximum size of a document in bytes. It leaves room for the ID of the leader, which is stored with it.
	maxDocument = kopsstore.MaxObject - 1024
)

// ErrDeposed is returned when a later leader has opened the document.
var ErrDeposed = errors.New("another leader has taken over the state")

// SessionConfig configures where a [Session] keeps its documents.
type SessionConfig struct {
	// CacheDir holds a copy of each document. It may be deleted or damaged at any time.
	CacheDir string
	// Store is nil for a service that may not write to S3 (plan-only), or that has no state store yet.
	Store *Store
	// Unavailable, if set, is why a service that should have a Store has none. [Session.Flush] returns it.
	Unavailable error
	// Term identifies this leadership term, and Deadline returns when its lease ends. Both are required with a Store.
	Term     string
	Deadline func() time.Time
	// Seed uploads the cached documents that the Store lacks. It is for the first leader in a state store.
	Seed bool
	Log  *slog.Logger
}

// A Session holds the documents of a service for one term, a period in which this process is the leader. Opening a document
// stamps it with the term, which changes its ETag, so that no write of an earlier leader can succeed afterwards. Changes are
// uploaded in the background, and several changes of a document become one upload. It is safe for concurrent use.
type Session struct {
	cfg SessionConfig
	// ctx outlives the term: the last changes are uploaded while the service stops.
	ctx        context.Context
	wake       chan struct{}
	stop, done chan struct{}

	// encodeMu serializes saveBatch. It is locked before the locks that are given to [Document.SaveBatched].
	encodeMu sync.Mutex
	// uploadMu serializes Open and the uploads.
	uploadMu sync.Mutex

	mu        sync.Mutex
	documents map[string]*Document
	unsaved   map[*Document]unsavedValue
	saveTimer *time.Timer
	err       error
}

// NewSession returns a Session and starts its background uploads. It makes no request. The caller must call [Session.Close].
func NewSession(ctx context.Context, cfg SessionConfig) *Session {
	s := &Session{
		cfg:       cfg,
		ctx:       context.WithoutCancel(ctx),
		documents: map[string]*Document{},
		unsaved:   map[*Document]unsavedValue{},
		wake:      make(chan struct{}, 1),
		stop:      make(chan struct{}),
		done:      make(chan struct{}),
	}
	go s.uploadLoop() //nolint:contextcheck // uploads outlive the context of the caller
	return s
}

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

// Open returns the named document, such as "statuses.json". The first call for a name makes two requests. The cached copy is used
// only if it is based on the version in S3, in which case it may have changes that could not be uploaded.
func (s *Session) Open(name string) (*Document, error) {
	s.uploadMu.Lock()
	defer s.uploadMu.Unlock()

	s.mu.Lock()
	doc := s.documents[name]
	s.mu.Unlock()
	if doc != nil {
		return doc, nil
	}

	doc = &Document{session: s, name: name}
	if err := doc.readCache(); err != nil {
		return nil, fmt.Errorf("open the service's state: %w", err)
	}
	if s.cfg.Store != nil {
		if err := doc.loadAndStamp(); err != nil {
			return nil, fmt.Errorf("open the service's state: %w", err)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.documents[name] = doc
	return doc, nil
}

// Flush returns once S3 has every change that was saved before the call. After an error the upload is retried in the
// background.
func (s *Session) Flush() error {
	s.saveBatch()
	return s.uploadAll()
}

// uploadAll uploads the changed documents. It stops at the first error, and remembers the result for [Session.Err].
func (s *Session) uploadAll() error {
	if s.cfg.Store == nil {
		return s.cfg.Unavailable
	}

	s.uploadMu.Lock()
	defer s.uploadMu.Unlock()

	s.mu.Lock()
	documents := slices.Collect(maps.Values(s.documents))
	s.mu.Unlock()

	var err error
	for _, doc := range documents {
		if err = doc.uploadIfDirty(); err != nil {
			err = fmt.Errorf("save the service's state: %w", err)
			break
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	return err
}

// Err returns the error of the last upload, or nil if it succeeded.
func (s *Session) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Close stops the background uploads, and uploads the remaining changes. Later changes are written only to the cache.
func (s *Session) Close() {
	close(s.stop)
	<-s.done
	if err := s.Flush(); err != nil && s.cfg.Store != nil {
		s.cfg.Log.Warn("the next leader may miss the latest changes to the state", "error", err)
	}
}

// uploadLoop uploads documents when they change, until the session is closed. After a failure it waits for retryInterval, even if
// there are further changes.
func (s *Session) uploadLoop() {
	defer close(s.done)
	if s.cfg.Store == nil {
		return
	}

	// Exactly one of the two channels is set.
	wake := s.wake
	var retry <-chan time.Time
	for {
		select {
		case <-s.stop:
			return
		case <-wake:
		case <-retry:
		}
		wake = s.wake
		retry = nil

		_, task := watchdog.Begin(s.ctx, "state upload")
		err := s.uploadAll()
		task.End()
		if err != nil {
			wake = nil
			retry = time.After(retryInterval)
		}
	}
}

// requestContext returns the context for one upload or download. It ends after requestTimeout, or when the leader's lease
// expires.
func (s *Session) requestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(s.ctx, min(requestTimeout, time.Until(s.cfg.Deadline())))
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
