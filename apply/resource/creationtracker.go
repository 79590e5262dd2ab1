package resource

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// creationTracker collects the changes that one reconcile makes to the cluster's [creation.Log].
type creationTracker struct {
	plan diff.Plan
	// earlier holds the entries of earlier reconciles.
	earlier creation.Log
	// write is [Config.SaveCreated], and may be nil.
	write func(ctx context.Context, changes creation.Log) error
	now   func() time.Time

	// saving is a semaphore of capacity one. It serializes the writes, so that concurrent creations do not conflict.
	saving chan struct{}

	mu sync.Mutex
	// unsaved holds the entries that are not in the state store yet. It is nil until the reconcile starts its first creation.
	unsaved creation.Log
	// preLogged holds the resources that were logged in advance and have not been requested yet.
	preLogged map[topology.Ref]bool
}

func newCreationTracker(cfg Config) *creationTracker {
	return &creationTracker{
		plan:    cfg.Plan,
		earlier: cfg.Created,
		write:   cfg.SaveCreated,
		now:     cfg.Now,
		saving:  make(chan struct{}, 1),
	}
}

func (t *creationTracker) set(ref topology.Ref, e creation.Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unsaved[ref] = e
	delete(t.preLogged, ref)
}

// logBeforeCreate saves a log entry before the create request is sent, so that the next process knows of the request if this one
// dies. A failed write is an error only if a second request could create a duplicate.
//
// The first call also logs all planned resources with unique names, in the same write. That is safe, because an entry does not
// prevent them from being requested.
func (t *creationTracker) logBeforeCreate(ctx context.Context, ref topology.Ref, entry creation.Entry) error {
	isFirstCreation := t.preLogOnce()

	// A resource with a unique name needs no write of its own: the first call logs it.
	if !creation.CanDuplicate(ref.Kind) {
		if isFirstCreation {
			_ = t.save(ctx) // without the entry, AWS still rejects a duplicate
		}
		return nil
	}

	t.set(ref, entry)
	if err := t.save(ctx); err != nil {
		t.set(ref, creation.Entry{})
		return fmt.Errorf("record the creation in the state store beforehand: %w", err)
	}
	return nil
}

// preLogOnce adds an entry for each planned resource with a unique name. It reports whether this is the first call. Later ones do
// nothing.
func (t *creationTracker) preLogOnce() bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.unsaved != nil {
		return false
	}

	t.unsaved = creation.Log{}
	t.preLogged = map[topology.Ref]bool{}
	for _, change := range t.plan.Changes {
		previous := t.earlier[change.Ref]
		hasUniqueName := creation.IsLogged(change.Ref.Kind) && !creation.CanDuplicate(change.Ref.Kind)
		if change.Effect == diff.Create && previous.ID == "" && hasUniqueName {
			t.unsaved[change.Ref] = previous.Renew("", t.now())
			t.preLogged[change.Ref] = true
		}
	}
	return true
}

// withdrawUnrequested takes back the entries that were logged in advance, and never requested.
func (t *creationTracker) withdrawUnrequested() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for ref := range t.preLogged {
		t.unsaved[ref] = t.earlier[ref]
	}
	clear(t.preLogged)
}

// save writes the unsaved entries to the state store. If it returns nil, every change made before the call is stored.
func (t *creationTracker) save(ctx context.Context) error {
	t.saving <- struct{}{}
	defer func() { <-t.saving }()

	t.mu.Lock()
	changes := maps.Clone(t.unsaved)
	t.mu.Unlock()
	if len(changes) == 0 || t.write == nil {
		return nil
	}

	// Record these S3 requests apart, so that they are not reported as part of the resource change that happens to send them.
	if err := t.write(awsapi.WithRequests(ctx, new(awsapi.Requests)), changes); err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.unsaved, func(ref topology.Ref, e creation.Entry) bool {
		saved, ok := changes[ref]
		return ok && saved == e // keep entries that changed during the write
	})
	return nil
}
