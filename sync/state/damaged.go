package state

import (
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
)

// ListDamaged returns a condition for each damaged document that this or an earlier leader has kept aside, until an operator deletes
// the copy. The first call makes one request, and later ones do only while there is a copy. If that fails, it returns what is known.
func (s *Session) ListDamaged() (conditions []condition.Condition) {
	store := s.cfg.Store
	if store == nil {
		return nil
	}

	s.mu.Lock()
	needsListing := !s.hasListed || len(s.copies) > 0
	s.mu.Unlock()
	if needsListing {
		s.listCopies()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range s.copies {
		name, _, _ := strings.Cut(path.Base(key), kopsstore.DamagedInfix)
		conditions = append(conditions, condition.Of(condition.DocumentKeptAside,
			"what", printable.Line(name),
			"copy", printable.Line(store.path(strings.TrimPrefix(key, store.prefix))),
		))
	}
	return conditions
}

// listCopies replaces s.copies with those that S3 has.
func (s *Session) listCopies() {
	// No upload may add a copy between the listing and its use.
	s.uploadMu.Lock()
	defer s.uploadMu.Unlock()

	ctx, cancel := s.requestContext()
	defer cancel()
	objects, err := s.cfg.Store.notes.List(ctx, s.cfg.Store.prefix)
	if err != nil {
		s.cfg.Log.Debug("cannot list the copies of damaged documents", "error", err)
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasListed = true
	s.copies = nil
	for _, object := range objects {
		// The leader's reports and its lease are written again within seconds, and lose nothing.
		name, _, isCopy := strings.Cut(strings.TrimPrefix(object.Key, s.cfg.Store.prefix), kopsstore.DamagedInfix)
		if isCopy && s.documents[name] != nil {
			s.copies = append(s.copies, object.Key)
		}
	}
}

func (s *Session) addCopy(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.copies, key) {
		s.copies = append(s.copies, key)
	}
}
