// Package lease ensures that only one process changes a cluster at a time.
//
// A lease is a small object that every such process can read and write. [Acquire] claims it with a conditional write, and renews it
// until [Lease.Release]. A process may take over a lease that it has seen unchanged for the whole lease duration. It measures
// that with its own clock, so clocks are never compared. The holder stops writing well before then: every mutating call must go
// through [Lease.Guard] and end by [Lease.Deadline].
//
// Start with [Acquire]. record.go defines the object's content. The caller decides where the object is stored.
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

	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/watchdog"
)

// DefaultDuration is the default lease duration: how long a lease stays valid without being renewed.
const DefaultDuration = 20 * time.Second

// These constants derive intervals from the lease duration.
const (
	// settleFifths is how long before expiry the holder stops writing, in fifths of the duration (8 s by default). AWS reads lag
	// behind writes by seconds, so the next holder could otherwise create a new resource a second time.
	settleFifths = 2
	// renewalsPerDuration is how often the holder renews the lease.
	renewalsPerDuration = 4
	// pollsPerDuration is how often a waiting process reads the lease.
	pollsPerDuration = 8
	// retriesPerDuration is how often a failed renewal is retried.
	retriesPerDuration = 20
)

// ErrHeld means that another process is changing the cluster.
var ErrHeld = errors.New("another process is changing this cluster")

// An Object stores a lease. A tag, such as an S3 ETag, identifies one version of the object.
type Object interface {
	// Read returns the content and its tag, or [fs.ErrNotExist] if the object does not exist.
	Read(ctx context.Context) (data []byte, tag string, err error)
	// Write replaces the version with the given tag, or creates the object if tag is empty. It returns [fs.ErrExist] if the
	// object has changed in the meantime.
	Write(ctx context.Context, data []byte, tag string) (newTag string, err error)
	// KeepAside stores a copy of damaged content, before that is replaced.
	KeepAside(ctx context.Context, data []byte) (key string, err error)
}

// A Claim is a request for a lease.
type Claim struct {
	// Subject names what is leased, such as a cluster. It is used in error messages.
	Subject string
	Holder  Holder
	// Commit is the commit to apply, and Source is the Git source that the service follows. An empty field keeps the previous
	// holder's value.
	Commit, Source string
	// Parent, if set, is the parent lease: that of the leader among several replicas. This lease is valid only while the parent
	// is. A replica that has taken over the parent may take this lease immediately.
	Parent *Lease
	// Duration is the lease duration. Zero means [DefaultDuration]. Only simulations, in which time runs faster, use a shorter one.
	Duration time.Duration
	Now      func() time.Time // nil means time.Now
	// Admit, if set, is called with the previous record before that is overwritten. If it returns an error, the lease is not
	// taken.
	Admit func(ctx context.Context, before Record) error
	// OnWait, if set, is called repeatedly while Acquire waits, with the current record and the time at which it expires unless
	// renewed.
	OnWait func(held Record, end time.Time)
}

// A Lease is the right to change one cluster. Its methods may be called from many goroutines.
type Lease struct {
	claim       Claim
	object      Object
	id          string
	before      Record
	stopRenewal context.CancelFunc
	renewalDone chan struct{} // closed when renewal has stopped
	lost        chan struct{} // closed when another process has it

	writeMu sync.Mutex // serializes writes, and guards count
	count   int

	mu     sync.Mutex
	record Record
	tag    string
	// lastWrite is when the last successful write was sent. The lease duration counts from then.
	lastWrite time.Time
	// settledAt is when all writes of the previous holder are visible in AWS. lastCall is when this holder made its last call.
	settledAt, lastCall time.Time
	// renewErr is the error of the last renewal. endErr is set once the lease is lost or released.
	renewErr, endErr error
}

// Acquire takes the lease, and renews it in the background. If another process has it, Acquire waits until that process renews it,
// and then returns [ErrHeld], or until it expires. Acquire also waits if the holder is known to be dead, such as an earlier run of
// this process, because a call from that holder may still be on its way to AWS.
func Acquire(ctx context.Context, object Object, claim Claim) (*Lease, error) {
	if claim.Now == nil {
		claim.Now = time.Now
	}
	claim.Duration = cmp.Or(claim.Duration, DefaultDuration)

	l := &Lease{
		claim:       claim,
		object:      object,
		id:          rand.Text(),
		renewalDone: make(chan struct{}),
		lost:        make(chan struct{}),
	}
	l.record = Record{
		ID:      l.id,
		Holder:  claim.Holder,
		Commit:  claim.Commit,
		Since:   claim.Now().UTC().Round(time.Second),
		Seconds: claim.Duration.Seconds(),
	}
	if claim.Parent != nil {
		l.record.Parent = claim.Parent.ID()
	}

	if err := l.acquire(ctx); err != nil {
		return nil, err
	}

	// The renewal must outlast ctx, so that the holder can still finish its calls during a shutdown.
	renewing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	l.stopRenewal = cancel
	go l.renewLoop(renewing)
	return l, nil
}

// acquire polls the lease until it can be taken, or until its holder renews it.
func (l *Lease) acquire(ctx context.Context) error {
	var last Record
	var lastTag string
	var unchangedSince time.Time
	for {
		current, tag, err := l.readOrKeepAside(ctx)
		if err != nil {
			return fmt.Errorf("the lease of %s cannot be read: %w", l.claim.Subject, err)
		}

		isDeleted := current.ID == ""
		current = chooseBindingRecord(current, last)
		last = current

		now := l.claim.Now()
		renewed := tag != lastTag && !unchangedSince.IsZero() && !isDeleted
		if tag != lastTag || unchangedSince.IsZero() {
			lastTag = tag
			unchangedSince = now
		}

		switch {
		case current.Released, l.isFromPreviousLeader(current), now.Sub(unchangedSince) >= current.duration():
			err := l.takeOver(ctx, current, tag)
			if _, lostRace := errors.AsType[*HeldError](err); !lostRace {
				return err
			}
			// Another process was faster. Keep polling.
		case renewed:
			return &HeldError{Record: current}
		default:
			if l.claim.OnWait != nil {
				l.claim.OnWait(current, unchangedSince.Add(current.duration()))
			}

			untilExpiry := current.duration() - now.Sub(unchangedSince)
			if !clock.Sleep(ctx, min(current.duration()/pollsPerDuration, untilExpiry)) {
				return ctx.Err()
			}
		}
	}
}

// readOrKeepAside reads the lease. For a damaged one it keeps a copy, and returns the record of an unknown holder, which expires like
// any other. Otherwise one damaged object would stop the repairs of a cluster, or those of all clusters, until an operator removed it.
func (l *Lease) readOrKeepAside(ctx context.Context) (Record, string, error) {
	data, tag, err := l.object.Read(ctx)
	record, err := decodeRecord(data, err)
	if !format.IsDamaged(err) {
		return record, tag, err
	}

	key, err := l.object.KeepAside(ctx, data)
	if err != nil {
		return Record{}, "", err
	}
	return Record{ID: key, Holder: Holder{Service: "the unknown writer of " + key}, Seconds: l.claim.Duration.Seconds()}, tag, nil
}

// chooseBindingRecord returns the last record if the lease has been deleted since. Its holder goes on until its next renewal
// fails, so that record must expire like any other.
func chooseBindingRecord(current, last Record) Record {
	if current.ID == "" && last.ID != "" {
		return last
	}
	return current
}

// takeOver replaces the previous holder's record with ours. It also computes how long to wait for that holder's writes to settle,
// meaning to become visible in AWS.
func (l *Lease) takeOver(ctx context.Context, previous Record, tag string) error {
	if l.claim.Admit != nil {
		if err := l.claim.Admit(ctx, previous); err != nil {
			return err
		}
	}

	l.before = previous
	l.tag = tag
	l.record.Commit = cmp.Or(l.claim.Commit, previous.Commit)
	l.record.Source = cmp.Or(l.claim.Source, previous.Source)

	// The previous holder released the lease before its calls had settled. Carry their time over, so that the next holder also waits
	// for them even if this one makes no calls.
	if previous.Released && !previous.Settled {
		l.lastCall = previous.Renewed.Add(time.Second / 2) // Renewed is rounded to seconds, and only valid if it is from our clock
		if previous.Holder != l.claim.Holder {
			l.lastCall = l.claim.Now()
			l.settledAt = l.claim.Now().Add(l.settleDuration())
		}
	}

	// The previous leader may have released the parent lease right after its last call, so wait as long as the parent does. If
	// that lease expired instead, all calls have settled.
	if l.isFromPreviousLeader(previous) && (!previous.Released || !l.claim.Parent.before.Released) {
		l.settledAt = l.claim.Parent.settledAt
		l.lastCall = l.settledAt.Add(-l.settleDuration())
	}

	return l.write(ctx, l.claim.Duration/renewalsPerDuration, func(*Record) {})
}

// isFromPreviousLeader reports whether the record was written under the parent lease that our leader has since taken over.
func (l *Lease) isFromPreviousLeader(r Record) bool {
	return l.claim.Parent != nil && r.Parent != "" && r.Parent == l.claim.Parent.before.ID
}

// renewLoop renews the lease until it is released or lost.
func (l *Lease) renewLoop(ctx context.Context) {
	defer close(l.renewalDone)

	pause := l.claim.Duration / renewalsPerDuration
	for {
		if !clock.Sleep(ctx, pause) {
			return
		}

		err := l.write(ctx, l.claim.Duration/pollsPerDuration, func(*Record) {})

		l.mu.Lock()
		l.renewErr = err
		if errors.Is(err, ErrHeld) {
			l.endErr = err
			close(l.lost)
		}
		ended := l.endErr != nil
		l.mu.Unlock()

		if ended {
			return
		}

		pause = l.claim.Duration / renewalsPerDuration
		if err != nil {
			pause = l.claim.Duration / retriesPerDuration
		}
	}
}

// write applies change to the record, and writes it conditionally. A write that got no response may still have arrived. Each
// write therefore has its own Count, which shows after a conflict whether it was this write, an earlier one or another process's.
func (l *Lease) write(ctx context.Context, limit time.Duration, change func(*Record)) error {
	// Renewals go on while the holder is stuck, so they must not count as its progress.
	ctx, task := watchdog.Begin(ctx, "lease renewal")
	defer task.End()

	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for {
		l.mu.Lock()
		next := l.record
		tag := l.tag
		l.mu.Unlock()

		l.count++
		sent := l.claim.Now()
		next.Count = l.count
		next.Renewed = sent.UTC().Round(time.Second)
		change(&next)

		tag, err := l.object.Write(ctx, next.marshal(), tag)
		if errors.Is(err, fs.ErrExist) {
			current, currentTag, readErr := l.readOrKeepAside(ctx)
			switch {
			case readErr != nil:
				return fmt.Errorf("the lease of %s cannot be read: %w", l.claim.Subject, readErr)
			case current.ID != next.ID:
				return &HeldError{Record: current}
			case current.Count != next.Count: // an earlier write of ours arrived; retry with its tag
				l.mu.Lock()
				l.tag = currentTag
				l.mu.Unlock()
				continue
			}
			tag = currentTag
			err = nil
		}
		if err != nil {
			return fmt.Errorf("the lease of %s cannot be written: %w", l.claim.Subject, err)
		}

		l.mu.Lock()
		defer l.mu.Unlock()
		next.Commit = l.record.Commit // the commit may have been set during the write
		l.record = next
		l.tag = tag
		l.lastWrite = sent
		return nil
	}
}

// settleDuration returns how long AWS may take to show a write.
func (l *Lease) settleDuration() time.Duration { return l.claim.Duration * settleFifths / 5 }

// remaining returns for how much longer mutating calls may be made. It checks both the monotonic clock and the wall clock,
// because the monotonic clock stops while the host sleeps. The caller must hold l.mu.
func (l *Lease) remaining() time.Duration {
	now := l.claim.Now()
	elapsed := max(now.Sub(l.lastWrite), now.Round(0).Sub(l.lastWrite.Round(0)))
	return l.claim.Duration - l.settleDuration() - elapsed
}

// Deadline returns the deadline for calls that start now. It is in the past if the lease or its parent is lost.
func (l *Lease) Deadline() time.Time {
	l.mu.Lock()
	until := time.Now().Add(l.remaining())
	if l.endErr != nil {
		until = time.Time{}
	}
	l.mu.Unlock()

	if l.claim.Parent != nil {
		if parent := l.claim.Parent.Deadline(); parent.Before(until) {
			return parent
		}
	}
	return until
}

// Guard returns an error if the operation must not be sent, because the lease is lost or was not renewed in time. Otherwise it
// records the time of the call, so that the next holder can wait for it to settle.
func (l *Lease) Guard(ctx context.Context, operation string) error {
	if l.claim.Parent != nil {
		if err := l.claim.Parent.Guard(ctx, operation); err != nil {
			return err
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.endErr != nil:
		return fmt.Errorf("%s was not sent, because the lease of %s is lost: %w", operation, l.claim.Subject, l.endErr)
	case l.remaining() <= 0 && l.renewErr != nil:
		return fmt.Errorf("%s was not sent, because the lease of %s could not be renewed: %w", operation, l.claim.Subject, l.renewErr)
	case l.remaining() <= 0:
		return fmt.Errorf("%s was not sent, because the lease of %s was not renewed in time", operation, l.claim.Subject)
	}

	l.lastCall = l.claim.Now()
	return nil
}

// WaitForPreviousWrites waits until all writes of the previous holder are visible in AWS.
func (l *Lease) WaitForPreviousWrites(ctx context.Context) error {
	clock.Sleep(ctx, l.settledAt.Sub(l.claim.Now()))
	return ctx.Err()
}

// WaitUntilKnown waits until it is known whether the lease is still held, after the process was suspended or the host slept. It returns
// immediately if the lease was renewed in time, or if a renewal has failed.
func (l *Lease) WaitUntilKnown(ctx context.Context) {
	for {
		l.mu.Lock()
		known := l.remaining() > 0 || l.renewErr != nil || l.endErr != nil
		l.mu.Unlock()
		if known || !clock.Sleep(ctx, l.claim.Duration/100) {
			return
		}
	}
}

// Lost returns a channel that is closed when another process has taken the lease. A failed renewal alone does not close it.
func (l *Lease) Lost() <-chan struct{} { return l.lost }

// ID returns the unique ID of this acquisition of the lease.
func (l *Lease) ID() string { return l.id }

// PreviousRecord returns the record that was replaced when the lease was taken.
func (l *Lease) PreviousRecord() Record { return l.before }

// SetCommit sets the commit that the lease is held for. It is written with the next renewal.
func (l *Lease) SetCommit(commit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record.Commit = commit
}

var errReleased = errors.New("it was released")

// Release stops the renewal and marks the lease as free, so that the next holder need not wait for it to expire. It does nothing
// if the lease is already lost or released.
func (l *Lease) Release(ctx context.Context) error {
	l.stopRenewal()
	<-l.renewalDone

	l.mu.Lock()
	endErr := l.endErr
	settled := l.lastCall.IsZero() || l.claim.Now().Sub(l.lastCall) >= l.settleDuration()
	if endErr == nil {
		l.endErr = errReleased
	}
	l.mu.Unlock()
	if endErr != nil {
		return nil //nolint:nilerr // the lease is already lost or released
	}

	err := l.write(context.WithoutCancel(ctx), l.claim.Duration/renewalsPerDuration, func(r *Record) {
		r.Released = true
		r.Settled = settled
	})
	if errors.Is(err, ErrHeld) {
		return nil
	}
	return err
}
