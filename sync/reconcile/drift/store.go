package drift

import (
	"context"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/state"
)

// A Store loads and saves the [History] of one cluster.
type Store interface {
	Load(ctx context.Context) (History, error)
	Save(ctx context.Context, h History) error
}

// NewStateStore returns a Store that keeps the history in the cluster's folder of the state store.
func NewStateStore(s *state.Store) Store { return stateStore{store: s} }

type stateStore struct{ store *state.Store }

const document = "drift.json"

func (s stateStore) Load(ctx context.Context) (History, error) {
	h, _, err := state.Get[History](ctx, s.store, document)
	return h, err
}

func (s stateStore) Save(ctx context.Context, h History) error {
	return state.Update(ctx, s.store, document, func(old *History) error {
		*old = h
		return nil
	})
}

// A File keeps the history on the local disk, for a service that may not write to the state store. It is a cache: if it
// is missing or damaged, the history starts again.
type File string

// Load never fails.
func (f File) Load(context.Context) (History, error) {
	var h History
	if durable.ReadJSON(string(f), &h) != nil {
		return History{}, nil //nolint:nilerr // it is a cache
	}
	return h, nil
}

// Save replaces the file, and creates its directory.
func (f File) Save(_ context.Context, h History) error { return durable.WriteJSON(string(f), h) }
