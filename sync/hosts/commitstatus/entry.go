package commitstatus

import (
	"cmp"
	"time"
)

// entry is the posting history and the queued status of one commit and context.
type entry struct {
	Last        Status    `json:"last,omitzero"` // the last status that was posted
	FirstPosted time.Time `json:"firstPosted,omitzero"`
	LastPosted  time.Time `json:"lastPosted,omitzero"`
	Posts       int       `json:"posts,omitempty"`

	// Queued is the status that waits to be posted, or nil.
	Queued   *Status   `json:"queued,omitempty"`
	QueuedAt time.Time `json:"queuedAt,omitzero"`
	// PendingAfter is the earliest time at which a pending status is tried again.
	PendingAfter time.Time `json:"-"`
}

// latest returns the queued status if there is one, and otherwise the last posted one.
func (e entry) latest() Status { return *cmp.Or(e.Queued, &e.Last) }

func (e entry) key() key { return e.latest().key() }

func (e entry) updatedAt() time.Time {
	if e.Queued != nil {
		return e.QueuedAt
	}
	return e.LastPosted
}

// afterPosting returns e updated for a successful post of sent.Queued. e may have changed while the request was in flight.
func (e entry) afterPosting(sent entry, now time.Time) entry {
	latest := e.latest()

	if e.Posts == 0 {
		e.FirstPosted = now
	}
	e.Last = *sent.Queued
	e.LastPosted = now
	e.Posts++

	switch {
	case latest.isEquivalent(e.Last) || latest == Status{}:
		return e.withoutQueued()
	case e.Queued == nil: // the previous status was requested again meanwhile, and this post has overwritten it
		e.Queued = &latest
		e.QueuedAt = now
	}
	return e
}

// withoutQueued returns the entry with no queued status.
func (e entry) withoutQueued() entry {
	e.Queued = nil
	e.QueuedAt = time.Time{}
	e.PendingAfter = time.Time{}
	return e
}
