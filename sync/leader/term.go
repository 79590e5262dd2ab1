package leader

import (
	"context"
	"errors"
	"sync"

	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// A Term is the time in which this service works. The caller must call [Term.End] when it has stopped.
type Term struct {
	// Context ends when this service must stop working: it was deposed, or it resigns.
	Context context.Context
	// State holds the service's documents. While the leader is unknown they are only cached.
	State *state.Session

	elector *Elector
	cancel  context.CancelFunc
	// lease and store are nil while the leader is unknown.
	lease    *lease.Lease
	store    *state.Store
	watchers sync.WaitGroup
}

// startUnknownTerm lets the service report why no leader can be elected.
func (e *Elector) startUnknownTerm(ctx context.Context, why error) *Term {
	cfg := state.SessionConfig{CacheDir: e.cfg.StateDir, Log: e.cfg.Log}
	if !errors.Is(why, errNoStore) { // the first cluster of a repository can be approved before there is a store
		cfg.Unavailable = why
	}
	t := &Term{elector: e, State: state.NewSession(ctx, cfg)}
	t.Context, t.cancel = context.WithCancel(ctx)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unknown = why
	e.endTerm = t.cancel
	return t
}

func (e *Elector) startTerm(ctx context.Context, held *lease.Lease) *Term {
	t := &Term{elector: e, lease: held, store: e.store()}
	t.State = state.NewSession(ctx, state.SessionConfig{
		CacheDir: e.cfg.StateDir, Store: t.store, Term: held.ID(), Deadline: held.Until, Seed: held.Before().ID == "", Log: e.cfg.Log,
	})
	t.Context, t.cancel = context.WithCancel(ctx)
	e.announced.Clear()
	e.mu.Lock()
	e.held = held
	e.endTerm = t.cancel
	e.sawLeader = false
	e.handicap = 0
	e.mu.Unlock()
	e.Web.forwardTo("", "")
	e.Webhooks.forwardTo("", "")
	attrs := []any{"memory", topology.NoteURL(e.location.ConfigBase, e.Folder()+stateFolder)}
	if before := held.Before(); before.ID != "" {
		attrs = append([]any{"after", before.Holder.String()}, attrs...)
	}
	e.cfg.Log.Info("leading", attrs...)
	t.watchers.Go(func() {
		select {
		case <-held.Lost():
			e.cfg.Log.Warn("another service leads; this one is the standby")
			e.stepDown(nil)
		case <-t.Context.Done():
		}
	})
	return t
}

// Resign ends the term because this service cannot work. It competes again after one lease time, so that a standby wins
// if there is one.
func (t *Term) Resign(reason error) {
	e := t.elector
	e.cfg.Log.Error("resigning", "reason", reason)
	e.cfg.OnStandby("it resigned because it cannot work")
	e.mu.Lock()
	e.handicap = e.cfg.LeaseTime
	e.mu.Unlock()
	t.cancel()
}

// End saves the state and releases the lease.
func (t *Term) End(ctx context.Context) {
	e := t.elector
	t.cancel()
	t.watchers.Wait()
	t.State.Close()
	if t.lease == nil {
		return
	}
	e.mu.Lock()
	e.held = nil
	e.mu.Unlock()
	if err := t.lease.Release(ctx); err != nil {
		e.cfg.Log.Warn("the next leader waits until the lease of this one ends", "error", err)
	}
}
