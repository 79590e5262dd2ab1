package state

import (
	"maps"
	"sync"
	"time"
)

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
