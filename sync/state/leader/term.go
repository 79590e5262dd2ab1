package leader

import (
	"context"
	"errors"
	"sync"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
)

// A Term is a period in which this service is the active one. The caller must call [Term.End] when it has stopped working.
type Term struct {
	// Context ends when this service must stop working, because it has lost the lease or has resigned.
	Context context.Context
	// State holds the service's documents. While the leader is unknown, they are only cached locally.
	State *state.Session

	elector *Elector
	cancel  context.CancelFunc
	// lease and store are nil while the leader is unknown.
	lease    *lease.Lease
	store    *state.Store
	watchers sync.WaitGroup
}

// startUnknownTerm starts a term without a lease, in which the service can only report why no leader can be elected.
func (e *Elector) startUnknownTerm(ctx context.Context, why error) *Term {
	cfg := state.SessionConfig{CacheDir: e.cfg.StateDir, Log: e.cfg.Log}
	if !errors.Is(why, errNoStore) { // the first cluster of a repository can be approved before there is a store
		cfg.Unavailable = why
	}
	term := &Term{elector: e, State: state.NewSession(ctx, cfg)}
	term.Context, term.cancel = context.WithCancel(ctx)

	e.mu.Lock()
	defer e.mu.Unlock()
	e.leaderErr = why
	e.endTerm = term.cancel
	return term
}

// startTerm starts a term with the lease that this service has won. The term ends if the lease is lost.
func (e *Elector) startTerm(ctx context.Context, held *lease.Lease) *Term {
	term := &Term{elector: e, lease: held, store: e.newStateStore()}
	term.State = state.NewSession(ctx, state.SessionConfig{
		CacheDir: e.cfg.StateDir,
		Store:    term.store,
		Term:     held.ID(),
		Deadline: held.Deadline,
		Seed:     held.PreviousRecord().ID == "",
		Log:      e.cfg.Log,
	})
	term.Context, term.cancel = context.WithCancel(ctx)

	e.announced.Clear()
	e.mu.Lock()
	e.currentLease = held
	e.endTerm = term.cancel
	e.sawLeader = false
	e.acquireDelay = 0
	e.isNew = false
	e.mu.Unlock()
	e.Web.forwardTo("", "")
	e.Webhooks.forwardTo("", "")

	attrs := []any{"memory", topology.DocumentURL(e.location.ConfigBase, e.Folder()+stateFolder)}
	if before := held.PreviousRecord(); before.ID != "" {
		attrs = append([]any{"after", before.Holder.String()}, attrs...)
	}
	e.cfg.Log.Info("leading", attrs...)

	term.watchers.Go(func() {
		select {
		case <-held.Lost():
			e.cfg.Log.Warn("another service leads; this one is the standby")
			e.stepDown(nil)
		case <-term.Context.Done():
		}
	})
	return term
}

// Resign ends the term because this service cannot work. It competes again only after the full duration of a lease, so that a
// standby wins if there is one.
func (t *Term) Resign(reason error) {
	e := t.elector
	e.cfg.Log.Error("resigning", "reason", reason)
	e.cfg.OnStandby("it resigned because it cannot work")

	e.mu.Lock()
	e.acquireDelay = e.cfg.LeaseTime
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
	e.currentLease = nil
	e.mu.Unlock()
	if err := t.lease.Release(ctx); err != nil {
		e.cfg.Log.Warn("cannot release the leader's lease; the next leader waits until it expires", "error", err)
	}
}
