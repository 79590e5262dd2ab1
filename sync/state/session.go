package state

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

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
	// copies has the keys of the damaged documents that were kept aside. hasListed is set once it includes those of earlier terms.
	copies    []string
	hasListed bool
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

	var first, ordinary []*Document
	s.mu.Lock()
	for _, doc := range s.documents {
		if doc.goesFirst.Load() {
			first = append(first, doc)
		} else {
			ordinary = append(ordinary, doc)
		}
	}
	s.mu.Unlock()

	// What is uploaded last is read first. It then has no change that is newer than the others.
	later := listChanges(ordinary)
	var err error
	for _, change := range slices.Concat(listChanges(first), later) {
		if err = change.upload(); err != nil {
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

// wakeUploads makes the upload loop run. If the channel is full, the loop is already due to wake.
func (s *Session) wakeUploads() {
	select {
	case s.wake <- struct{}{}:
	default:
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

const (
	// largeDocument is the size in bytes from which it is too expensive to encode a document for every change.
	largeDocument = 64 << 10
	// saveDelay is how long the changes to a large document are collected before it is encoded.
	saveDelay = 500 * time.Millisecond
)

// An unsavedValue is a document's value that has changed and is not encoded yet.
type unsavedValue struct {
	lock sync.Locker
	get  func() any
}

// SaveBatched is like [Document.Save], for a document that grows with the number of clusters. The caller must hold lock, which
// guards the value that get returns.
//
// A small document is saved immediately. A large one is encoded once for many changes, after a short delay or by [Session.Flush],
// and errors are only logged. Flush must therefore not be called while holding lock.
func (d *Document) SaveBatched(lock sync.Locker, get func() any) error {
	d.mu.Lock()
	small := len(d.data) < largeDocument
	d.mu.Unlock()
	if small {
		return d.Save(get())
	}

	session := d.session
	session.mu.Lock()
	defer session.mu.Unlock()
	if len(session.unsaved) == 0 {
		session.saveTimer = time.AfterFunc(saveDelay, session.saveBatch)
	}
	session.unsaved[d] = unsavedValue{lock: lock, get: get}
	return nil
}

// saveBatch saves the documents that SaveBatched has deferred. It returns once all earlier changes are encoded, including those
// that a concurrent call is working on.
func (s *Session) saveBatch() {
	s.encodeMu.Lock()
	defer s.encodeMu.Unlock()

	s.mu.Lock()
	unsaved := maps.Clone(s.unsaved)
	clear(s.unsaved)
	if s.saveTimer != nil {
		s.saveTimer.Stop()
	}
	s.mu.Unlock()

	// s.mu is released first, because SaveBatched locks it while its caller holds the lock of the value.
	for doc, value := range unsaved {
		value.lock.Lock()
		err := doc.Save(value.get())
		value.lock.Unlock()
		if err != nil {
			s.cfg.Log.Warn("cannot save the service's state", "error", err)
		}
	}
}
