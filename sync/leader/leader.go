// Package leader answers: which of several services on the same repositories does the work?
//
// The services compete for one lease in S3, beside a state store of their clusters. The holder reconciles and posts
// statuses; the others stand by and forward HTTP requests to it. This has nothing to do with etcd's leader. Start with
// [Elector.Await]; failover.go says when a leader resigns.
package leader

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// Config is what an [Elector] needs. All fields are required.
type Config struct {
	// Identity names this process in the lease. WebAddress and WebhookAddress are where it listens; empty for nowhere.
	Identity                   lease.Holder
	WebAddress, WebhookAddress string
	LeaseTime                  time.Duration
	Now                        func() time.Time
	// StateDir is the service's local directory.
	StateDir string
	// Open opens the .quorate folder of a state store.
	Open func(context.Context, Location) (kopsstore.Notes, error)
	// OnStandby is called while another service leads. The reason is why this one is not ready; empty if it is.
	OnStandby func(reason string)
	Log       *slog.Logger
}

// A Candidacy is what a service wants to lead.
type Candidacy struct {
	// Source identifies the repositories. Services with the same source share one lease.
	Source string
	// Locations finds the state stores of their clusters, by [Location.Store]. With an error it returns those it found.
	Locations func(context.Context) (map[string]Location, error)
	// Check is run while this service is a standby.
	Check Check
}

// An Elector takes part in the election for one service. It is safe for concurrent use.
type Elector struct {
	cfg Config
	// id tells this service from other standbys.
	id string
	// Web and Webhooks serve the two listening addresses.
	Web, Webhooks Proxy

	candidacy Candidacy
	// location is where the lease is, and notes is that folder.
	location Location
	notes    kopsstore.Notes
	// announced are the other state stores that point to the location.
	announced sync.Map

	acquiring sync.Mutex

	mu sync.Mutex
	// held is nil in a term whose leader is unknown, and unknown says why. The service may then post, but change nothing.
	held    *lease.Lease
	unknown error
	// next is a lease that was won during such a term.
	next *lease.Lease
	// sawLeader keeps this service silent when the lease cannot be read, because another one may still lead.
	sawLeader bool
	deposed   bool
	// handicap is how long this service leaves a free lease to others, because a check failed or it resigned.
	handicap time.Duration
	// logged is the last standby reason in the log.
	logged  string
	endTerm context.CancelFunc
}

// New makes an Elector. It makes no network call.
func New(cfg Config) *Elector {
	return &Elector{cfg: cfg, id: rand.Text(), Web: Proxy{secret: rand.Text()}}
}

var errNoStore = errors.New("no repository describes a cluster yet")

// Await blocks until this service leads, or the leader cannot be determined. It returns nil if ctx ends first.
func (e *Elector) Await(ctx context.Context, c Candidacy) *Term {
	e.mu.Lock()
	e.candidacy = c
	e.deposed = false
	e.unknown = nil
	e.logged = ""
	e.mu.Unlock()
	var reporter sync.WaitGroup
	reporting, stopReporting := context.WithCancel(ctx)
	stop := func() { stopReporting(); reporter.Wait() }
	defer stop()
	startReporting := sync.OnceFunc(func() {
		store := e.store()
		reporter.Go(func() { e.reportAsStandby(reporting, store, c.Check) })
	})
	for ctx.Err() == nil {
		held, err := e.acquire(ctx, e.onWait)
		if held != nil {
			stop()
			return e.startTerm(ctx, held)
		}
		other, alive := errors.AsType[*lease.HeldError](err)
		e.sawLeader = e.sawLeader || alive
		switch {
		case ctx.Err() != nil:
		case !e.sawLeader:
			return e.startUnknownTerm(ctx, err)
		case alive:
			startReporting()
			e.logStandby(other.Record.ID, other.Record.String())
			e.cfg.OnStandby("")
			e.Web.forwardTo(other.Record.Holder.Web, other.Record.Holder.Secret)
			e.Webhooks.forwardTo(other.Record.Holder.Webhooks, "")
		default:
			e.logStandby("error "+awsapi.Code(err), err.Error())
			e.cfg.OnStandby("it cannot be seen which service leads")
			sleep(ctx, e.cfg.LeaseTime/10)
		}
	}
	if e.next != nil {
		_ = e.next.Release(ctx) // one that cannot be released expires
	}
	return nil
}

// onWait reports whose lease blocks this service, and for how long at most if its holder is dead.
func (e *Elector) onWait(held lease.Record, end time.Time) {
	if e.sawLeader {
		return
	}
	reason := held.String() + "; if it is not renewed, this service leads at " + end.UTC().Format(time.RFC3339)
	e.logStandby(held.ID, reason)
	e.cfg.OnStandby(reason)
}

// logStandby logs once for each holder or error code.
func (e *Elector) logStandby(key, reason string) {
	if key != e.logged {
		e.cfg.Log.Info("standing by", "reason", reason)
		e.logged = key
	}
}

// acquire takes the leader's lease if it is free.
func (e *Elector) acquire(ctx context.Context, onWait func(lease.Record, time.Time)) (*lease.Lease, error) {
	if won := e.next; won != nil {
		e.next = nil
		return won, nil
	}
	var err error
	if e.notes, err = e.locate(ctx); err != nil {
		return nil, err
	}
	by := e.cfg.Identity
	by.Secret = e.Web.secret
	by.Web, by.Webhooks = advertisedAddress(ctx, e.cfg.WebAddress), advertisedAddress(ctx, e.cfg.WebhookAddress)
	claim := lease.Claim{Of: "the leader", Holder: by, Time: e.cfg.LeaseTime, Now: e.cfg.Now, Waits: onWait, Admit: e.yield}
	return lease.Take(ctx, kopsstore.Note{Notes: e.notes, Key: e.Folder() + "leader.json"}, claim)
}

// stepDown ends the term. If next is set, the following term starts with it.
func (e *Elector) stepDown(next *lease.Lease) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.deposed = true
	e.next = next
	e.sawLeader = next == nil
	e.endTerm()
}

// Active reports whether this service may poll and post. While the leader is unknown, it tries for the lease again.
func (e *Elector) Active(ctx context.Context) bool {
	e.acquiring.Lock()
	defer e.acquiring.Unlock()
	if e.Deposed(ctx) {
		return false
	}
	if _, err := e.Lease(); err == nil {
		return ctx.Err() == nil
	}
	won, err := e.acquire(ctx, nil)
	if won != nil || errors.Is(err, lease.ErrHeld) {
		e.stepDown(won)
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unknown = err
	return ctx.Err() == nil
}

// Lease is the lease under which this service leads. The error is a [condition.FailureError] that says why there is none.
func (e *Elector) Lease() (*lease.Lease, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.held == nil {
		return nil, condition.Fail(apply.ReasonOf(cmp.Or(e.unknown, errNoStore)).Prefix("it is unknown which service leads: "))
	}
	return e.held, nil
}

// Deposed reports that another service has taken over, so that this one must not post or notify any more.
func (e *Elector) Deposed(ctx context.Context) bool {
	e.mu.Lock()
	held := e.held
	deposed := e.deposed
	e.mu.Unlock()
	if held == nil || deposed {
		return deposed
	}
	held.Sure(ctx)
	select {
	case <-held.Lost():
		return true
	default:
		return false
	}
}
