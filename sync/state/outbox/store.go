package outbox

import (
	"sync"

	"github.com/quorate/quorate/sync/state"
)

// A Store is the document of one output. It has the output's queues, and what the output remembers beside them, such as the problems
// that it has notified. Both are saved in one write, so that a kill cannot mark something as sent and lose its message.
//
// Its lock guards all of that.
type Store struct {
	sync.Mutex
	doc     *state.Document
	content func() any
}

// NewStore returns the Store in a document. content returns what to save, and is called with the lock held.
func NewStore[D any](doc *state.Document, content func() D) *Store {
	// Another document may say that a message was queued, as a rollout does of its notifications.
	doc.UploadFirst()
	return &Store{doc: doc, content: func() any { return content() }}
}

// Save saves the document, a large one after a short delay. It does not wait for S3. The lock must be held.
func (s *Store) Save() error { return s.doc.SaveBatched(s, s.content) }

// SaveNow is like [Store.Save], without the delay.
func (s *Store) SaveNow() error { return s.doc.Save(s.content()) }

// Commit returns once S3 has the document. The lock must not be held.
func (s *Store) Commit() error {
	s.Lock()
	err := s.SaveNow()
	s.Unlock()
	if err != nil {
		return err
	}
	return s.doc.Flush()
}
