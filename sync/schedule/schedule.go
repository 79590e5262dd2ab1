// Package schedule decides when each cluster is reconciled.
//
// Start with [Schedule.Triggers], which merges polls, drift checks, retries and webhooks into one stream. The service reads that
// stream, and reports how each reconcile ended through [Schedule.RequeueSoon], [Schedule.RequeueAt],
// [Schedule.RequeueAfterFailure] and [Schedule.CancelRetry]. Equal triggers that become due while the service is busy are
// merged, so no backlog builds up.
package schedule

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Reason says what caused a trigger.
type Reason string

// Poll asks for a cheap check of the repository; the others ask for a reconcile.
const (
	Poll    Reason = "poll"
	Drift   Reason = "drift"
	Retry   Reason = "retry"
	Webhook Reason = "webhook"
)

// Trigger asks for one cluster to be reconciled, or all of them if Cluster is empty. A drift check of all clusters leaves out
// those that have their own cron schedule.
type Trigger struct {
	Reason  Reason
	Cluster string
}

// allClusters takes the place of a cluster's name in a trigger or a drift schedule that is for all of them.
const allClusters = ""

func retryOf(cluster string) Trigger { return Trigger{Reason: Retry, Cluster: cluster} }

func driftCheckOf(cluster string) Trigger { return Trigger{Reason: Drift, Cluster: cluster} }

// Config holds the intervals. A zero field means the default, which is given after the semicolon.
type Config struct {
	Poll  time.Duration // between polls of the repository; 30 s
	Drift string        // cron expression of five fields, in local time; every 10 minutes
	// DriftJitter is the longest random delay of a drift check, so that many services do not check at once; 30 s. It is limited
	// to a tenth of the drift interval.
	DriftJitter time.Duration

	WaitInterval time.Duration // shortest delay before a waiting cluster is reconciled again; 5 s
	FirstRetry   time.Duration // delay after a first failure, doubled by each further one; 10 s
	MaxRetry     time.Duration // upper limit of that delay; 10 min

	// Rand returns a number in [0,1) for jitter; math/rand if nil.
	Rand func() float64
}

func (c Config) withDefaults() Config {
	c.Poll = cmp.Or(c.Poll, 30*time.Second)
	c.Drift = cmp.Or(c.Drift, "*/10 * * * *")
	c.DriftJitter = cmp.Or(c.DriftJitter, 30*time.Second)
	c.WaitInterval = cmp.Or(c.WaitInterval, 5*time.Second)
	c.FirstRetry = cmp.Or(c.FirstRetry, 10*time.Second)
	c.MaxRetry = cmp.Or(c.MaxRetry, 10*time.Minute)
	if c.Rand == nil {
		c.Rand = rand.Float64
	}
	return c
}

// maxDue bounds the triggers that webhooks can pile up. Beyond it, one trigger for all clusters replaces the webhook triggers.
const maxDue = 1000

// jitterDivisor limits the jitter of a delay to a tenth of it.
const jitterDivisor = 10

// Schedule is one stream of triggers. All methods may be called from any goroutine.
type Schedule struct {
	cfg Config

	mu       sync.Mutex
	due      map[Trigger]time.Time
	drift    map[string]driftSchedule // by cluster; the key allClusters has the schedule of all clusters without their own
	failures map[string]int           // consecutive failures, by cluster
	changed  chan struct{}            // holds one value if the earliest trigger may have changed
}

// New returns a Schedule. It returns an error if [Config.Drift] is not a valid cron expression.
func New(cfg Config) (*Schedule, error) {
	cfg = cfg.withDefaults()
	drift, err := parseDriftSchedule(cfg.Drift, cfg.Drift)
	if err != nil {
		return nil, err
	}

	return &Schedule{
		cfg:      cfg,
		due:      map[Trigger]time.Time{},
		drift:    map[string]driftSchedule{allClusters: drift},
		failures: map[string]int{},
		changed:  make(chan struct{}, 1),
	}, nil
}

// Triggers yields each trigger when it is due, until ctx ends. The first trigger is an immediate poll. Only one goroutine may
// range over the sequence.
func (s *Schedule) Triggers(ctx context.Context) iter.Seq[Trigger] {
	return func(yield func(Trigger) bool) {
		s.mu.Lock()
		s.due[Trigger{Reason: Poll}] = time.Now()
		s.scheduleDriftCheck(allClusters)
		s.mu.Unlock()

		for ctx.Err() == nil {
			trigger, wait := s.popDue(time.Now())
			if wait <= 0 {
				if !yield(trigger) {
					return
				}
				continue
			}

			select {
			case <-time.After(wait):
			case <-s.changed:
			case <-ctx.Done():
			}
		}
	}
}

// Wake makes a [Webhook] trigger due immediately, for one cluster or for all if cluster is empty.
func (s *Schedule) Wake(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.due) >= maxDue {
		maps.DeleteFunc(s.due, func(t Trigger, _ time.Time) bool { return t.Reason == Webhook })
		cluster = allClusters
	}
	s.setDue(Trigger{Reason: Webhook, Cluster: cluster}, time.Time{})
}

// isDue reports whether a trigger is about to fire. It must then be neither canceled nor postponed, because it may stand for an
// event that the last reconcile did not see. The caller must hold s.mu.
func (s *Schedule) isDue(t Trigger) bool {
	moment, isSet := s.due[t]
	return isSet && !moment.After(time.Now())
}

// setDue sets when a trigger is due, and wakes [Schedule.Triggers]. The caller must hold s.mu.
func (s *Schedule) setDue(t Trigger, moment time.Time) {
	if s.isDue(t) {
		return
	}

	s.due[t] = moment
	select {
	case s.changed <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// popDue removes and returns the most urgent trigger that is due, and schedules the next poll or drift check if it is one. If no
// trigger is due, wait is positive and is the time until the next one.
func (s *Schedule) popDue(now time.Time) (next Trigger, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	next = s.findNext(now)
	wait = s.due[next].Sub(now)
	if wait > 0 {
		return Trigger{}, wait
	}

	delete(s.due, next)
	switch next.Reason {
	case Poll:
		s.due[next] = now.Add(s.cfg.Poll + s.randomJitter(s.cfg.Poll/jitterDivisor))
	case Drift:
		s.scheduleDriftCheck(next.Cluster)
	case Retry, Webhook: // these do not repeat
	}
	return next, 0
}

// findNext returns the most urgent of the triggers that are due, or else the one that is due first. The caller must hold s.mu.
func (s *Schedule) findNext(now time.Time) Trigger {
	return slices.MinFunc(slices.Collect(maps.Keys(s.due)), func(a, b Trigger) int {
		byTime := s.due[a].Compare(s.due[b])
		if s.due[a].After(now) || s.due[b].After(now) {
			return byTime
		}
		byUrgency := cmp.Compare(a.urgencyRank(), b.urgencyRank())
		return cmp.Or(byUrgency, byTime, cmp.Compare(a.Cluster, b.Cluster))
	})
}

// urgencyRank orders triggers that are both due; the lowest rank goes first. Webhooks come first, because a user is waiting.
func (t Trigger) urgencyRank() int {
	order := []Reason{Webhook, Retry, Drift, Poll}
	if t == driftCheckOf(allClusters) {
		return len(order) // a check of all clusters comes after everything else
	}
	return slices.Index(order, t.Reason)
}

// randomJitter returns a random duration between zero and upTo.
func (s *Schedule) randomJitter(upTo time.Duration) time.Duration {
	return time.Duration(s.cfg.Rand() * float64(upTo))
}
