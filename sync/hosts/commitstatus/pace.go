package commitstatus

import "time"

// What is posted for one commit and context. GitHub takes at most 1000 statuses each, and refuses
// every further one (https://docs.github.com/en/rest/commits/statuses#create-a-commit-status).
const (
	// fluently is how many statuses are posted as soon as what they tell changes, a few minutes of reconciles.
	fluently = 100
	// textPace is from then on the least time between two that differ only in what they tell.
	textPace = 10 * time.Second
	// textShare makes that a share of the time since the first status: a roll of an hour tells something
	// every 72 s, and a week holds fewer than 550 texts.
	textShare = 50
	// briskly is how many statuses are posted as soon as their state changes. From then on these wait too,
	// for a smaller share of the time, so that the limit is not reached for as long again several times.
	briskly    = 500
	stateShare = 100
)

// tooSoonDelay is how long a pending status waits after [ErrTooSoon].
const tooSoonDelay = 30 * time.Second

// isDue reports whether the queued status may be posted.
func (e entry) isDue(now time.Time) bool {
	if e.Queued.State == Pending && now.Before(e.PendingAfter) {
		return false
	}
	return !now.Before(e.LastPosted.Add(e.pause(*e.Queued, now)))
}

// pause is the least time between the last status and this one.
func (e entry) pause(s Status, now time.Time) time.Duration {
	age := now.Sub(e.FirstPosted)
	switch {
	case e.Posts < fluently:
		return 0
	case s.State == e.Last.State:
		return max(textPace, age/textShare)
	case e.Posts >= briskly:
		return age / stateShare
	}
	return 0
}
