// Package leader elects one active service among the replicas that watch the same repository.
//
// The services compete for one lease in S3, next to a state store of their clusters. The holder reconciles and posts statuses.
// The others are standbys, and forward HTTP requests to it. This is unrelated to etcd's leader. Start with [Elector.Await];
// failover.go compares the health of the replicas, and decides when a leader resigns. The leader takes the lease of
// each cluster through [ClusterLeases].
package leader

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/state/lease"
)

// UnknownLeader is why a service that cannot read the lease is not ready.
const UnknownLeader = "it is unknown which service leads, because the lease in the state store cannot be read; the log says why"

// Config configures an [Elector]. All fields are required.
type Config struct {
	// Identity names this process in the lease.
	Identity lease.Holder
	// WebAddress and WebhookAddress are where this process listens; empty if it does not.
	WebAddress, WebhookAddress string
	LeaseTime                  time.Duration
	Now                        func() time.Time
	// StateDir is the service's local directory.
	StateDir string
	// Open opens the .quorate folder of a state store.
	Open func(context.Context, Location) (kopsstore.Notes, error)
	// OnStandby is called while this service does not lead. reason is empty if another service is known to.
	OnStandby func(reason string)
	Log       *slog.Logger
}

// A Candidacy describes the election that a service takes part in.
type Candidacy struct {
	// Source identifies the repository, ref and folder. Services with the same source share one lease.
	Source string
	// Locations finds the state stores of the repository's clusters, by [Location.Store]. It returns the ones that it found even
	// with an error.
	Locations func(context.Context) (map[string]Location, error)
	// Check is run while this service is a standby.
	Check Check
	// OnCheck gets the results of a standby's check, and the names of those that fail for the leader too.
	OnCheck func(results map[string]error, failsForLeader []string)
}

// An Elector takes part in the election for one service. It is safe for concurrent use.
type Elector struct {
	cfg Config
	// id distinguishes this service from other standbys.
	id string
	// Web and Webhooks serve the two listening addresses.
	Web, Webhooks Proxy

	candidacy Candidacy
	// location is the state store that has the lease, and notes is its .quorate folder.
	location Location
	notes    kopsstore.Notes
	// announced is the set of other state stores that have been told where the lease is during this term, the current period in
	// which this service is the active one.
	announced sync.Map

	// acquireMu serializes the calls of IsActive.
	acquireMu sync.Mutex

	mu sync.Mutex
	// currentLease is nil in a term whose leader is unknown, and leaderErr then says why. In such a term the service must not
	// change anything.
	currentLease *lease.Lease
	leaderErr    error
	// nextLease is a lease that was won while the leader was unknown. The next term starts with it.
	nextLease *lease.Lease
	// sawLeader is set if another service is known to have led.
	sawLeader bool
	deposed   bool
	// acquireDelay is how long this service leaves a free lease to others, because a check failed or because it resigned.
	acquireDelay time.Duration
	// isNew is set until this service has led, or has run the check of a standby.
	isNew bool
	// lastLoggedKey identifies the last standby reason that was logged.
	lastLoggedKey string
	endTerm       context.CancelFunc
}

// New returns an Elector. It makes no network call.
func New(cfg Config) *Elector {
	return &Elector{cfg: cfg, id: rand.Text(), Web: Proxy{secret: rand.Text()}, isNew: true}
}

// retriesPerLease is how often per lease time a standby tries again to read the lease after an error.
const retriesPerLease = 10

var errNoStore = errors.New("the repository describes no cluster yet")

// Await blocks until this service leads, or the leader cannot be determined. It returns nil if ctx ends first.
func (e *Elector) Await(ctx context.Context, candidacy Candidacy) *Term {
	e.beginElection(candidacy)

	// Once another service is known to lead, this one reports its health to it, until the wait ends.
	var reporter sync.WaitGroup
	reporting, cancelReporting := context.WithCancel(ctx)
	stopReporting := func() {
		cancelReporting()
		reporter.Wait()
	}
	defer stopReporting()
	startReporting := sync.OnceFunc(func() {
		store := e.newStateStore()
		reporter.Go(func() { e.reportAsStandby(reporting, store, candidacy) })
	})

	var leaderSeenAt time.Time
	for ctx.Err() == nil {
		watchdog.Heartbeat(ctx)
		held, err := e.acquireLease(ctx, e.onWait)
		if held != nil {
			stopReporting()
			return e.startTerm(ctx, held)
		}

		other, alive := errors.AsType[*lease.HeldError](err)
		if alive {
			e.setSawLeader(true)
		}
		if ctx.Err() != nil {
			break
		}

		switch {
		case !e.sawLeader:
			return e.startUnknownTerm(ctx, err)
		case alive:
			leaderSeenAt = time.Now()
			startReporting()
			e.followLeader(other.Record)
		case time.Since(leaderSeenAt) > roundsWithoutStore*e.roundDuration():
			return e.startUnknownTerm(ctx, err) // S3 may be down for all services, and one of them must notify
		default:
			e.logStandby("error "+awscall.Code(err), err.Error())
			e.cfg.OnStandby(UnknownLeader)
			clock.Sleep(ctx, e.cfg.LeaseTime/retriesPerLease)
		}
	}

	if e.nextLease != nil {
		_ = e.nextLease.Release(ctx) // a lease that cannot be released expires
	}
	return nil
}

// beginElection forgets how the previous term has ended.
func (e *Elector) beginElection(candidacy Candidacy) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.candidacy = candidacy
	e.deposed = false
	e.leaderErr = nil
	e.lastLoggedKey = ""
}

// setSawLeader records whether another service may still lead.
func (e *Elector) setSawLeader(saw bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sawLeader = saw
}

// followLeader makes this service a ready standby, which forwards requests to the holder of the lease.
func (e *Elector) followLeader(held lease.Record) {
	e.logStandby(held.ID, held.String())
	e.cfg.OnStandby("")
	e.Web.forwardTo(held.Holder.Web, held.Holder.Secret)
	e.Webhooks.forwardTo(held.Holder.Webhooks, "")
}

// onWait logs and reports who has the lease that this service waits for, and when it expires if its holder is dead. It does
// nothing once a live leader has been seen.
func (e *Elector) onWait(held lease.Record, end time.Time) {
	if e.sawLeader {
		return
	}
	reason := held.String() + "; if it is not renewed, this service leads at " + end.UTC().Format(time.RFC3339)
	e.logStandby(held.ID, reason)
	e.cfg.OnStandby(reason)
}

// logStandby logs why this service is a standby, unless key is the same as last time. key identifies the holder or the error.
func (e *Elector) logStandby(key, reason string) {
	if key != e.lastLoggedKey {
		e.cfg.Log.Info("standing by", "reason", reason)
		e.lastLoggedKey = key
	}
}

// acquireLease returns nextLease if there is one, and otherwise tries to take the leader's lease.
func (e *Elector) acquireLease(ctx context.Context, onWait func(lease.Record, time.Time)) (*lease.Lease, error) {
	if won := e.nextLease; won != nil {
		e.nextLease = nil
		return won, nil
	}

	var err error
	e.notes, err = e.openLeaseFolder(ctx)
	if err != nil {
		return nil, err
	}

	holder := e.cfg.Identity
	holder.Secret = e.Web.secret
	holder.Web = advertisedAddress(ctx, e.cfg.WebAddress)
	holder.Webhooks = advertisedAddress(ctx, e.cfg.WebhookAddress)
	claim := lease.Claim{
		Subject:  "the leader",
		Holder:   holder,
		Duration: e.cfg.LeaseTime,
		Now:      e.cfg.Now,
		OnWait:   onWait,
		Admit:    e.delayAcquire,
	}
	return lease.Acquire(ctx, kopsstore.Note{Notes: e.notes, Key: e.Folder() + leaseFile}, claim)
}

// stepDown ends the term. If next is set, the following term starts with it.
func (e *Elector) stepDown(next *lease.Lease) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.deposed = true
	e.nextLease = next
	e.sawLeader = next == nil
	e.endTerm()
}

// IsActive reports whether this service may poll Git and monitor the clusters. While the leader is unknown, each call tries to acquire the
// lease again, and ends the term if the leader has become known.
func (e *Elector) IsActive(ctx context.Context) bool {
	e.acquireMu.Lock()
	defer e.acquireMu.Unlock()

	if e.IsDeposed(ctx) {
		return false
	}
	if _, err := e.Lease(); err == nil {
		return ctx.Err() == nil
	}

	won, err := e.acquireLease(ctx, nil)
	if won != nil || errors.Is(err, lease.ErrHeld) {
		e.stepDown(won)
		return false
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.leaderErr = err
	return ctx.Err() == nil
}

// Lease returns the lease under which this service leads. If there is none, the error is a [condition.FailureError] that says
// why.
func (e *Elector) Lease() (*lease.Lease, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.currentLease != nil {
		return e.currentLease, nil
	}

	cause := e.leaderErr
	if cause == nil {
		cause = errNoStore
	}
	why := apply.ReasonOf(cause).Prefix("it is unknown which service leads: ")
	return nil, condition.Fail(why)
}

// IsLeader reports whether this service is the elected leader. It is not if it only plans, or if the leader is unknown.
func (e *Elector) IsLeader() bool {
	_, err := e.Lease()
	return err == nil
}

// OnlyMonitors reports whether this service cannot read the lease, so that another may lead. It then observes health and sends
// notifications, because a duplicate is better than none. It posts nothing: a new pod with a wrong role would turn all statuses red.
//
// Without a state store no service can have the lease. Then each one posts, or the first cluster could not be reviewed.
func (e *Elector) OnlyMonitors() bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	mayBeHeld := e.leaderErr != nil && !lacksStore(e.leaderErr)
	return e.currentLease == nil && (e.sawLeader || mayBeHeld)
}

// lacksStore reports whether an error says that no state store exists.
func lacksStore(err error) bool {
	if joined, isJoined := err.(interface{ Unwrap() []error }); isJoined {
		return lists.Every(joined.Unwrap(), lacksStore)
	}
	return errors.Is(err, errNoStore) || awscall.Code(err) == "NoSuchBucket"
}

// MayPost reports whether this service may write statuses and comments to the Git host.
func (e *Elector) MayPost(ctx context.Context) bool { return !e.IsDeposed(ctx) && !e.OnlyMonitors() }

// IsDeposed reports whether another service has taken over, in which case this one must not post or notify any more. If the lease
// was not renewed in time, it blocks until the next renewal has succeeded or failed.
func (e *Elector) IsDeposed(ctx context.Context) bool {
	e.mu.Lock()
	held := e.currentLease
	deposed := e.deposed
	e.mu.Unlock()
	if deposed {
		return true
	}
	if held == nil {
		return false
	}

	held.WaitUntilKnown(ctx)
	select {
	case <-held.Lost():
		return true
	default:
		return false
	}
}
