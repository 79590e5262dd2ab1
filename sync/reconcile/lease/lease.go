// Package lease answers: who may change this cluster now?
//
// A lease is one small object that every process that could change the cluster can see, wherever it runs. [Take] writes
// its holder's name into it, on the condition that no other process has written meanwhile, and renews it until
// [Lease.Release]. A process that finds it unchanged for its whole time, by its own clock, may take it over; so no
// clocks are compared. The holder stops well before that moment: [Lease.Guard] and [Lease.Until] stand before every
// call that changes something.
//
// Start with [Take]; record.go has what the object says. Where the object is stored is for the caller to know.
package lease

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"
)

// Time is how long a lease holds without being renewed.
const Time = 20 * time.Second

// The parts of a lease's time.
const (
	// settling is how long before its end the holder stops, so that the next holder sees all that was done:
	// AWS's reads lag behind its writes for seconds, and what was made a moment ago would otherwise be made again.
	// It is 2/5: 8 s.
	settlingOf5 = 2
	// renewals are how often it is renewed in its time, and checks how often one is checked that is waited for.
	renewals, checks = 4, 8
	// retries are how often in its time a renewal that failed is tried again.
	retries = 20
)

// ErrHeld says that another process is changing the cluster.
var ErrHeld = errors.New("another process is changing this cluster")

// An Object is where a lease is written. Its tags tell each state of it from all others.
type Object interface {
	// Read gives [fs.ErrNotExist] if there is none.
	Read(ctx context.Context) (data []byte, tag string, err error)
	// Write replaces the state that has the tag, or makes the object if that is empty; [fs.ErrExist] if there is
	// another state by now.
	Write(ctx context.Context, data []byte, tag string) (newTag string, err error)
}

// A Claim says who wants a lease, and for what.
type Claim struct {
	// Of is what is leased: a cluster, by its name.
	Of     string
	Holder Holder
	// Commit is the one that is to be applied, and Source is what its service follows. A claim without either keeps the last one.
	Commit, Source string
	// Under, if set, is a lease without which this one counts for nothing: that of the leader among several
	// services. A service that has taken that one over may have this one at once.
	Under *Lease
	// Time is how long it holds unrenewed; zero means [Time]. Only simulated regions, where time runs faster, take less.
	Time time.Duration
	Now  func() time.Time // nil means time.Now
	// Admit, if set, is asked what the last holder wrote before it is overwritten. After an error the lease stays as it is.
	Admit func(ctx context.Context, before Record) error
	// Waits, if set, hears whose lease is waited for, and when that ends unless it is renewed; again and again meanwhile.
	Waits func(held Record, end time.Time)
}

// A Lease is the right to change one cluster. Its methods may be called from many goroutines.
type Lease struct {
	claim  Claim
	at     Object
	id     string
	before Record
	end    context.CancelFunc
	ended  chan struct{} // closed when renewal has stopped
	lost   chan struct{} // closed when another process has it

	writing sync.Mutex // one write at a time; guards count
	count   int

	mu     sync.Mutex
	record Record
	tag    string
	// sent is when the last write was sent that is known to have arrived: from then on its time runs.
	sent time.Time
	// settled is when all is visible that an earlier holder did, and acted when this one made its last call.
	settled, acted time.Time
	// doubt is why the last renewal failed, and gone why the lease is ours no more.
	doubt, gone error
}

// Take takes a free lease. If others have it, it waits until they renew it, which is [ErrHeld], or have not
// done so for its whole time: then it is ours. So it does also if the holder is known to be dead, such as this process in
// an earlier life: a call that it sent may still be on its way to AWS.
func Take(ctx context.Context, at Object, c Claim) (*Lease, error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Time = cmp.Or(c.Time, Time)
	l := &Lease{claim: c, at: at, id: rand.Text(), ended: make(chan struct{}), lost: make(chan struct{})}
	l.record = Record{ID: l.id, Holder: c.Holder, Commit: c.Commit, Since: c.Now().UTC().Round(time.Second), Seconds: c.Time.Seconds()}
	if c.Under != nil {
		l.record.Under = c.Under.ID()
	}
	if err := l.take(ctx); err != nil {
		return nil, err
	}
	renewing, end := context.WithCancel(context.WithoutCancel(ctx))
	l.end = end
	go l.keep(renewing)
	return l, nil
}

func (l *Lease) take(ctx context.Context) error {
	var seen string
	var since time.Time
	for {
		there, tag, err := observe(ctx, l.at)
		if err != nil {
			return fmt.Errorf("the lease of %s cannot be read: %w", l.claim.Of, err)
		}
		now := l.claim.Now()
		renewed := tag != seen && !since.IsZero()
		if tag != seen || since.IsZero() {
			seen = tag
			since = now
		}
		switch {
		case there.Free, l.inherits(there), now.Sub(since) >= there.time():
			err := l.follow(ctx, there, tag)
			if _, lost := errors.AsType[*HeldError](err); !lost {
				return err
			} // another process was quicker
		case renewed:
			return held(there)
		default:
			if l.claim.Waits != nil {
				l.claim.Waits(there, since.Add(there.time()))
			}
			if err := wait(ctx, min(there.time()/checks, there.time()-now.Sub(since))); err != nil {
				return err
			}
		}
	}
}

// follow writes our name in the place of what is there.
func (l *Lease) follow(ctx context.Context, there Record, tag string) error {
	if l.claim.Admit != nil {
		if err := l.claim.Admit(ctx, there); err != nil {
			return err
		}
	}
	l.before = there
	l.tag = tag
	l.record.Commit = cmp.Or(l.claim.Commit, there.Commit)
	l.record.Source = cmp.Or(l.claim.Source, there.Source)
	if there.Free && !there.Settled { // the next holder must wait for those calls too, even if this one makes none
		l.acted = there.Renewed.Add(time.Second / 2) // it is rounded, and only of use if the clock was ours
		if there.Holder != l.claim.Holder {
			l.acted, l.settled = l.claim.Now(), l.claim.Now().Add(l.settling())
		}
	}
	// Its leader may have ended in peace, a moment after its last call. If that leader's lease expired, all has settled.
	if l.inherits(there) && (!there.Free || !l.claim.Under.before.Free) {
		l.settled = l.claim.Under.settled
		l.acted = l.settled.Add(-l.settling())
	}
	return l.write(ctx, l.claim.Time/renewals, func(*Record) {})
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// inherits reports that the holder's leader is no more, since ours has taken its place.
func (l *Lease) inherits(there Record) bool {
	return l.claim.Under != nil && there.Under != "" && there.Under == l.claim.Under.before.ID
}

// keep renews the lease until it is given back or lost.
func (l *Lease) keep(ctx context.Context) {
	defer close(l.ended)
	for pause := l.claim.Time / renewals; ; {
		if wait(ctx, pause) != nil {
			return
		}
		pause = l.claim.Time / renewals
		err := l.write(ctx, l.claim.Time/checks, func(*Record) {})
		l.mu.Lock()
		l.doubt = err
		if errors.Is(err, ErrHeld) {
			l.gone = err
			close(l.lost)
		}
		gone := l.gone != nil
		l.mu.Unlock()
		if gone {
			return
		}
		if err != nil {
			pause = l.claim.Time / retries
		}
	}
}

// write writes the next state of the record. That of which no answer came may have arrived or not: each has its own
// number, by which it is told.
func (l *Lease) write(ctx context.Context, limit time.Duration, change func(*Record)) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		l.mu.Lock()
		next := l.record
		tag := l.tag
		l.mu.Unlock()
		l.count++
		sent := l.claim.Now()
		next.Count, next.Renewed = l.count, sent.UTC().Round(time.Second)
		change(&next)
		tag, err := l.at.Write(ctx, next.text(), tag)
		if errors.Is(err, fs.ErrExist) {
			there, now, readErr := observe(ctx, l.at)
			switch {
			case readErr != nil:
				return fmt.Errorf("the lease of %s cannot be read: %w", l.claim.Of, readErr)
			case there.ID != next.ID:
				return held(there)
			case there.Count != next.Count: // an earlier one arrived
				l.mu.Lock()
				l.tag = now
				l.mu.Unlock()
				continue
			}
			tag = now
			err = nil
		}
		if err != nil {
			return fmt.Errorf("the lease of %s cannot be written: %w", l.claim.Of, err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		next.Commit = l.record.Commit // For may have been called meanwhile
		l.record = next
		l.tag = tag
		l.sent = sent
		return nil
	}
}

func (l *Lease) settling() time.Duration { return l.claim.Time * settlingOf5 / 5 }

// left is for how long calls may still be made. Both clocks of the computer are asked, since one of them stands still
// while the computer sleeps. The caller holds the lock.
func (l *Lease) left() time.Duration {
	now := l.claim.Now()
	passed := max(now.Sub(l.sent), now.Round(0).Sub(l.sent.Round(0)))
	return l.claim.Time - l.settling() - passed
}

// Until is when the calls that go out now must have ended; it is over if the lease is lost.
func (l *Lease) Until() time.Time {
	l.mu.Lock()
	until := time.Now().Add(l.left())
	if l.gone != nil {
		until = time.Time{}
	}
	l.mu.Unlock()
	if l.claim.Under != nil {
		if above := l.claim.Under.Until(); above.Before(until) {
			return above
		}
	}
	return until
}

// Guard refuses an operation if the lease is no longer ours, or could not be renewed in time, so that another process
// may have it. It notes the time of the call for the next holder.
func (l *Lease) Guard(ctx context.Context, operation string) error {
	if l.claim.Under != nil {
		if err := l.claim.Under.Guard(ctx, operation); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.gone != nil:
		return fmt.Errorf("%s was not sent, because the lease of %s is lost: %w", operation, l.claim.Of, l.gone)
	case l.left() <= 0 && l.doubt != nil:
		return fmt.Errorf("%s was not sent, because the lease of %s could not be renewed: %w", operation, l.claim.Of, l.doubt)
	case l.left() <= 0:
		return fmt.Errorf("%s was not sent, because the lease of %s was not renewed in time", operation, l.claim.Of)
	}
	l.acted = l.claim.Now()
	return nil
}

// Settle waits until everything is visible that an earlier holder has done.
func (l *Lease) Settle(ctx context.Context) error {
	return wait(ctx, l.settled.Sub(l.claim.Now()))
}

// Sure waits until it is known whether the lease is still ours, after the process was stopped or the computer slept. It
// returns at once if the lease was renewed in time, and when a renewal has failed.
func (l *Lease) Sure(ctx context.Context) {
	for {
		l.mu.Lock()
		known := l.left() > 0 || l.doubt != nil || l.gone != nil
		l.mu.Unlock()
		if known || wait(ctx, l.claim.Time/100) != nil {
			return
		}
	}
}

// Lost is closed when another process has the lease. A lease that only could not be renewed may still be ours.
func (l *Lease) Lost() <-chan struct{} { return l.lost }

// ID tells this holding of the lease from all others.
func (l *Lease) ID() string { return l.id }

// Before is what the lease said before it was ours.
func (l *Lease) Before() Record { return l.before }

// For says which commit the lease is held for from now on. It is written with the next renewal.
func (l *Lease) For(commit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record.Commit = commit
}

var errReleased = errors.New("it was released")

// Release gives the lease back, so that the next holder need not wait for its end.
func (l *Lease) Release(ctx context.Context) error {
	l.end()
	<-l.ended
	l.mu.Lock()
	gone := l.gone
	settled := l.acted.IsZero() || l.claim.Now().Sub(l.acted) >= l.settling()
	if gone == nil {
		l.gone = errReleased
	}
	l.mu.Unlock()
	if gone != nil {
		return nil //nolint:nilerr // there is nothing to give back
	}
	err := l.write(context.WithoutCancel(ctx), l.claim.Time/renewals, func(p *Record) {
		p.Free = true
		p.Settled = settled
	})
	if errors.Is(err, ErrHeld) {
		return nil
	}
	return err
}
