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

// afterPosting returns e updated for a successful post of sent. e may have changed while the request was in flight.
func (e entry) afterPosting(sent Status, now time.Time) entry {
	latest := e.latest()

	if e.Posts == 0 {
		e.FirstPosted = now
	}
	e.Last = sent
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

// Throttling for one commit and context. GitHub accepts at most 1000 statuses for each, and rejects all further ones
// (https://docs.github.com/en/rest/commits/statuses#create-a-commit-status).
const (
	// throttleTextAfter is the number of posts after which changes of only the text are throttled. It covers a few minutes of
	// reconciles.
	throttleTextAfter = 100
	// minTextInterval is the shortest interval between throttled text changes.
	minTextInterval = 10 * time.Second
	// textAgeDivisor makes that interval grow with the time since the first post. A one-hour rollout is updated every 72 s,
	// and a week needs fewer than 550 posts.
	textAgeDivisor = 50
	// throttleStateAfter is the number of posts after which state changes are throttled too. Their interval is the time since
	// the first post divided by stateAgeDivisor, so reaching the limit takes several times as long again.
	throttleStateAfter = 500
	stateAgeDivisor    = 100
)

// tooSoonDelay is how long a pending status waits after it was turned down because the previous one was replaced a moment ago.
const tooSoonDelay = 30 * time.Second

// isDue reports whether the queued status may be posted.
func (e entry) isDue(now time.Time) bool {
	if e.Queued.State == Pending && now.Before(e.PendingAfter) {
		return false
	}
	return !now.Before(e.LastPosted.Add(e.minInterval(*e.Queued, now)))
}

// minInterval returns how long after the last post s may be posted.
func (e entry) minInterval(s Status, now time.Time) time.Duration {
	age := now.Sub(e.FirstPosted)
	switch {
	case e.Posts < throttleTextAfter, s.Pipeline != e.Last.Pipeline:
		return 0
	case s.State == e.Last.State:
		return max(minTextInterval, age/textAgeDivisor)
	case e.Posts >= throttleStateAfter:
		return age / stateAgeDivisor
	}
	return 0
}
