// Package schedule answers one question: which cluster is reconciled now, and why?
//
// Start with [Schedule.Triggers]: polls, drift checks, retries and webhooks in one stream. The service reads it, and
// tells how each reconcile ended through [Schedule.Waits], [Schedule.At], [Schedule.Fails] and [Schedule.Settles]. What
// falls due while the service is busy is merged, so the stream never lags behind.
package schedule

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/robfig/cron/v3"
)

// Reason says where a trigger comes from.
type Reason string

// Poll asks for a cheap check of the repository; the others ask for a reconcile.
const (
	Poll    Reason = "poll"
	Drift   Reason = "drift"
	Retry   Reason = "retry"
	Webhook Reason = "webhook"
)

// Trigger asks for one cluster to be run, or for all of them if Cluster is empty. A check for drift of all
// leaves out those that have a line of their own.
type Trigger struct {
	Reason  Reason
	Cluster string
}

// Config holds the pace. Zero fields mean the defaults.
type Config struct {
	Poll  time.Duration // between polls of the repository; 30 s
	Drift string        // cron line of five fields, local time; every 10 minutes
	// DriftJitter spreads the drift checks of many services over the start of a slot; 30 s, and at most a tenth of the slot.
	DriftJitter time.Duration

	Soon       time.Duration // until a reconcile that waits is run again; 5 s
	Rollout    time.Duration // the same during a rollout; Soon
	FirstRetry time.Duration // after a first failure, doubled by each further one; 10 s
	MaxRetry   time.Duration // where doubling ends; 10 min

	// Rand returns a number in [0,1) for jitter; math/rand if nil.
	Rand func() float64
}

func (c Config) withDefaults() Config {
	c.Poll = cmp.Or(c.Poll, 30*time.Second)
	c.Drift = cmp.Or(c.Drift, "*/10 * * * *")
	c.DriftJitter = cmp.Or(c.DriftJitter, 30*time.Second)
	c.Soon = cmp.Or(c.Soon, 5*time.Second)
	c.Rollout = cmp.Or(c.Rollout, c.Soon)
	c.FirstRetry = cmp.Or(c.FirstRetry, 10*time.Second)
	c.MaxRetry = cmp.Or(c.MaxRetry, 10*time.Minute)
	if c.Rand == nil {
		c.Rand = rand.Float64
	}
	return c
}

// maxDue bounds what webhooks can pile up; beyond it one run of all clusters replaces them.
const maxDue = 1000

// Schedule is one stream of triggers. All methods may be called from any goroutine.
type Schedule struct {
	cfg Config

	mu       sync.Mutex
	due      map[Trigger]time.Time
	drift    map[string]line // by cluster, of those that have one of their own; empty for all others
	failures map[string]int  // in a row
	changed  chan struct{}   // holds one value if the earliest trigger may have changed
}

// line is when drift is checked.
type line struct {
	text  string
	times cron.Schedule
}

// New refuses a cron line it cannot read.
func New(cfg Config) (*Schedule, error) {
	cfg = cfg.withDefaults()
	drift, err := parse(cfg.Drift, cfg.Drift)
	return &Schedule{
		cfg: cfg, due: map[Trigger]time.Time{}, drift: map[string]line{"": drift}, failures: map[string]int{}, changed: make(chan struct{}, 1),
	}, err
}

func parse(text, zoned string) (line, error) {
	times, err := cron.ParseStandard(zoned)
	if err != nil {
		return line{}, fmt.Errorf("drift schedule %q: %w; write a cron expression such as \"*/10 * * * *\", or \"@every 10m\"", text, err)
	}
	if times.Next(time.Now()).IsZero() { // which would always be due
		return line{}, fmt.Errorf("drift schedule %q names a day that never comes", text)
	}
	return line{text, times}, nil
}

// Triggers yields until ctx ends. The first trigger is a poll, at once. It is meant to be ranged
// over by one goroutine.
func (s *Schedule) Triggers(ctx context.Context) iter.Seq[Trigger] {
	return func(yield func(Trigger) bool) {
		s.mu.Lock()
		s.due[Trigger{Reason: Poll}] = time.Now()
		s.checks("")
		s.mu.Unlock()
		for ctx.Err() == nil {
			trigger, wait := s.pop(time.Now())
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

// Waits asks for the cluster soon, because its last reconcile waits for something; it returns how
// soon. Waiting is progress, so it ends a row of failures. For unchanged, see [Backoff].
func (s *Schedule) Waits(cluster string, unchanged int) time.Duration {
	return s.waitFor(cluster, Backoff(s.cfg.Soon, unchanged))
}

// Rolls is [Schedule.Waits] for a cluster whose instances are being replaced.
func (s *Schedule) Rolls(cluster string, unchanged int) time.Duration {
	return s.waitFor(cluster, Backoff(s.cfg.Rollout, unchanged))
}

// maxUnreachableDoublings stretches the default of [Config.Soon] to a little over five minutes.
const maxUnreachableDoublings = 6

// Unreachable is [Schedule.Waits] for a cluster that has not answered so many times before. The delay doubles each time.
func (s *Schedule) Unreachable(cluster string, before int) time.Duration {
	return s.waitFor(cluster, max(s.cfg.Soon, min(s.cfg.Soon<<min(before, maxUnreachableDoublings), s.cfg.MaxRetry)))
}

// DriftInterval is the time from now until the next check of all clusters, or from that to the one after if that is shorter.
func (s *Schedule) DriftInterval() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	times := s.drift[""].times
	next := times.Next(time.Now())
	return min(times.Next(next).Sub(next), time.Until(next)+time.Second)
}

func (s *Schedule) waitFor(cluster string, delay time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, cluster)
	return s.retryIn(cluster, delay)
}

// RolloutInterval is what the commands use for [Config.Rollout] by default. kops rolling-update waits as long between two
// successful validations, and 30 s after one that failed.
const RolloutInterval = 10 * time.Second

// Backoff is the time until a cluster that waits is reconciled again, after so many reconciles in a row that found nothing
// new. It grows by one interval after every four, to at most three intervals and 30 s. An instance takes minutes to boot.
func Backoff(interval time.Duration, unchanged int) time.Duration {
	return max(interval, min(interval*time.Duration(min(1+unchanged/4, 3)), 30*time.Second))
}

// Fails asks for the cluster again after a delay that doubles with each failure in a row, and
// returns the delay.
func (s *Schedule) Fails(cluster string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := s.cfg.FirstRetry
	for range s.failures[cluster] {
		delay = min(2*delay, s.cfg.MaxRetry)
	}
	s.failures[cluster]++
	return s.retryIn(cluster, min(delay, s.cfg.MaxRetry))
}

// ChecksDrift gives a cluster a cron line of its own for checks for drift, in UTC if the line names no time zone.
// An empty one takes it away again: the cluster is checked with all others. Telling it what it knows
// changes nothing.
func (s *Schedule) ChecksDrift(cluster, text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drift[cluster].text == text {
		return nil
	}
	delete(s.drift, cluster)
	delete(s.due, Trigger{Drift, cluster})
	if text == "" {
		return nil
	}
	zoned := text
	if !strings.Contains(text, "TZ=") {
		zoned = "CRON_TZ=UTC " + text
	}
	own, err := parse(text, zoned)
	if err != nil {
		return err
	}
	s.drift[cluster] = own
	s.checks(cluster)
	return nil
}

// At asks for the cluster at a moment, or at once if that is past, in place of any other retry:
// nothing that a reconcile could do comes before.
func (s *Schedule) At(cluster string, moment time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, cluster)
	s.at(Trigger{Retry, cluster}, moment)
}

// NoLaterThan brings the cluster's next reconcile forward to a moment, but not to less than [Config.Soon] from now.
func (s *Schedule) NoLaterThan(cluster string, moment time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if soonest := time.Now().Add(s.cfg.Soon); moment.Before(soonest) {
		moment = soonest
	}
	if due, set := s.due[Trigger{Retry, cluster}]; !set || moment.Before(due) {
		s.at(Trigger{Retry, cluster}, moment)
	}
}

// Due is when the cluster is checked for drift next.
func (s *Schedule) Due(cluster string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, own := s.drift[cluster]; !own {
		cluster = ""
	}
	return s.due[Trigger{Drift, cluster}]
}

// Settles forgets about the cluster: its last reconcile left nothing to do, or it is gone.
func (s *Schedule) Settles(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, cluster)
	delete(s.due, Trigger{Retry, cluster})
}

// Wake asks for the cluster, or all of them if it is empty, right now.
func (s *Schedule) Wake(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.due) >= maxDue {
		maps.DeleteFunc(s.due, func(t Trigger, _ time.Time) bool { return t.Reason == Webhook })
		cluster = ""
	}
	s.at(Trigger{Webhook, cluster}, time.Time{})
}

// retryIn adds up to a tenth, so that clusters that failed together do not return together.
func (s *Schedule) retryIn(cluster string, delay time.Duration) time.Duration {
	delay += s.jitter(delay / 10)
	s.at(Trigger{Retry, cluster}, time.Now().Add(delay))
	return delay
}

func (s *Schedule) at(t Trigger, moment time.Time) {
	s.due[t] = moment
	select {
	case s.changed <- struct{}{}:
	default: // the consumer has one to read already
	}
}

// checks sets the next check for drift, which never lands in the slot that was just served, since jitter only ever adds.
func (s *Schedule) checks(cluster string) {
	times := s.drift[cluster].times
	next := times.Next(time.Now())
	s.at(Trigger{Drift, cluster}, next.Add(s.jitter(min(s.cfg.DriftJitter, times.Next(next).Sub(next)/10))))
}

// pop takes the trigger that is due, or says how long there is none.
func (s *Schedule) pop(now time.Time) (next Trigger, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next = slices.MinFunc(slices.Collect(maps.Keys(s.due)), func(a, b Trigger) int {
		if s.due[a].After(now) || s.due[b].After(now) {
			return s.due[a].Compare(s.due[b])
		}
		return cmp.Or(cmp.Compare(a.urgency(), b.urgency()), s.due[a].Compare(s.due[b]), cmp.Compare(a.Cluster, b.Cluster))
	})
	if wait = s.due[next].Sub(now); wait > 0 {
		return next, wait
	}
	delete(s.due, next)
	switch next.Reason {
	case Poll:
		s.due[next] = now.Add(s.cfg.Poll + s.jitter(s.cfg.Poll/10))
	case Drift:
		s.checks(next.Cluster)
	case Retry, Webhook: // come once
	}
	return next, 0
}

// urgency orders what is due at the same time, the most urgent first: after a webhook a user is waiting.
func (t Trigger) urgency() int {
	if t == (Trigger{Reason: Drift}) {
		return 4 // a check of all comes after everything else
	}
	return slices.Index([]Reason{Webhook, Retry, Drift, Poll}, t.Reason)
}

func (s *Schedule) jitter(upTo time.Duration) time.Duration {
	return time.Duration(s.cfg.Rand() * float64(upTo))
}
