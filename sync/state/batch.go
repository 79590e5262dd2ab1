package state

import (
	"maps"
	"sync"
	"time"
)

const (
	// largeDocument is the size in bytes from which encoding a document for each change costs too much.
	largeDocument = 64 << 10
	// saveDelay is how long the changes of such a document are collected.
	saveDelay = 500 * time.Millisecond
)

// An unsavedValue is a document's value that has changed and is not encoded yet.
type unsavedValue struct {
	lock sync.Locker
	get  func() any
}

// SaveBatched is [Document.Save] for a document that grows with the fleet. The caller holds lock, which guards what get returns.
// A large document is encoded once for many changes: a moment later, or by [Session.Flush], which must not be called under
// that lock. Errors are then logged.
func (d *Document) SaveBatched(lock sync.Locker, get func() any) error {
	d.mu.Lock()
	small := len(d.data) < largeDocument
	d.mu.Unlock()
	if small {
		return d.Save(get())
	}
	s := d.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unsaved) == 0 {
		s.saveTimer = time.AfterFunc(saveDelay, s.saveBatch)
	}
	s.unsaved[d] = unsavedValue{lock, get}
	return nil
}

// saveBatch returns once all changes before the call are encoded, also those that another call has taken.
func (s *Session) saveBatch() {
	s.encoding.Lock()
	defer s.encoding.Unlock()
	s.mu.Lock()
	unsaved := maps.Clone(s.unsaved)
	if clear(s.unsaved); s.saveTimer != nil {
		s.saveTimer.Stop()
	}
	s.mu.Unlock()
	for d, value := range unsaved {
		value.lock.Lock()
		err := d.Save(value.get())
		value.lock.Unlock()
		if err != nil {
			s.cfg.Log.Warn("cannot save the service's state", "error", err)
		}
	}
}
