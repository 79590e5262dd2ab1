package commitstatus

import "time"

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
