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
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/robfig/cron/v3"
	"k8s.io/client-go/util/workqueue"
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

// IsFromGit reports whether a trigger may bring a new commit, unlike a retry or a drift check.
func (r Reason) IsFromGit() bool { return r == Poll || r == Webhook }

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

// jitterDivisor limits the jitter of a delay to a tenth of it.
const jitterDivisor = 10

// Schedule is one stream of triggers. All methods may be called from any goroutine.
type Schedule struct {
	cfg Config
	// failures and unanswered count, by cluster, the consecutive reconciles that failed and that could not reach it.
	failures, unanswered workqueue.TypedRateLimiter[string]

	mu      sync.Mutex
	due     map[Trigger]time.Time
	drift   map[string]driftSchedule // by cluster; the key allClusters has the schedule of all clusters without their own
	changed chan struct{}            // holds one value if the earliest trigger may have changed
}

// New returns a Schedule. It returns an error if [Config.Drift] is not a valid cron expression.
func New(cfg Config) (*Schedule, error) {
	cfg = cfg.withDefaults()
	drift, err := parseDriftSchedule(cfg.Drift, cfg.Drift)
	if err != nil {
		return nil, err
	}

	// MaxRetry may be shorter than WaitInterval.
	maxUnreachable := max(cfg.WaitInterval, min(maxUnreachableFactor*cfg.WaitInterval, cfg.MaxRetry))
	return &Schedule{
		cfg:        cfg,
		failures:   workqueue.NewTypedItemExponentialFailureRateLimiter[string](cfg.FirstRetry, cfg.MaxRetry),
		unanswered: workqueue.NewTypedItemExponentialFailureRateLimiter[string](cfg.WaitInterval, maxUnreachable),
		due:        map[Trigger]time.Time{},
		drift:      map[string]driftSchedule{allClusters: drift},
		changed:    make(chan struct{}, 1),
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

// Wake makes a [Webhook] trigger due immediately, which polls the repository.
func (s *Schedule) Wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setDue(Trigger{Reason: Webhook}, time.Time{})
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

// WaitInterval returns [Config.WaitInterval], or its default.
func (s *Schedule) WaitInterval() time.Duration { return s.cfg.WaitInterval }

// RequeueSoon is [Schedule.RequeueAfter] with a delay of [Config.WaitInterval].
func (s *Schedule) RequeueSoon(cluster string) time.Duration {
	return s.RequeueAfter(cluster, s.cfg.WaitInterval)
}

// maxUnreachableFactor stretches the default of [Config.WaitInterval] to a little over five minutes.
const maxUnreachableFactor = 64

// RequeueUnreachable is like [Schedule.RequeueSoon] for a cluster that did not answer. The delay doubles with each call, until
// [Schedule.ResetUnreachable].
func (s *Schedule) RequeueUnreachable(cluster string) time.Duration {
	return s.RequeueAfter(cluster, s.unanswered.When(cluster))
}

// ResetUnreachable makes the next [Schedule.RequeueUnreachable] of the cluster begin with the shortest delay again.
func (s *Schedule) ResetUnreachable(cluster string) { s.unanswered.Forget(cluster) }

// RequeueAfter schedules a retry for a cluster that is waiting for something, and returns the delay including jitter. Waiting
// counts as progress, so it resets the count of failures.
func (s *Schedule) RequeueAfter(cluster string, delay time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures.Forget(cluster)
	return s.retryIn(cluster, delay)
}

// RequeueAfterFailure schedules a retry for a cluster whose reconcile failed, and returns the delay. The delay doubles with each
// consecutive failure.
func (s *Schedule) RequeueAfterFailure(cluster string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.retryIn(cluster, s.failures.When(cluster))
}

// RequeueAt schedules a retry of the cluster at the given time, or immediately if that has already come. It replaces a retry that
// is not yet due, and resets the count of failures. Use it when an earlier reconcile could achieve nothing.
func (s *Schedule) RequeueAt(cluster string, moment time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures.Forget(cluster)
	s.setDue(retryOf(cluster), moment)
}

// RequeueNoLaterThan moves the cluster's next retry forward to the given time, but no closer than [Config.WaitInterval] from now.
func (s *Schedule) RequeueNoLaterThan(cluster string, moment time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if soonest := time.Now().Add(s.cfg.WaitInterval); moment.Before(soonest) {
		moment = soonest
	}
	if due, set := s.due[retryOf(cluster)]; !set || moment.Before(due) {
		s.setDue(retryOf(cluster), moment)
	}
}

// CancelRetry cancels the cluster's retry and resets its count of failures. Call it when a reconcile left nothing to do, or when the
// cluster is gone. A retry that is already due still fires.
func (s *Schedule) CancelRetry(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures.Forget(cluster)
	if retry := retryOf(cluster); !s.isDue(retry) {
		delete(s.due, retry)
	}
}

// retryIn schedules a retry and returns its delay. It adds up to 10% of jitter, so that clusters that failed together are not
// retried together. The caller must hold s.mu.
func (s *Schedule) retryIn(cluster string, delay time.Duration) time.Duration {
	delay += s.randomJitter(delay / jitterDivisor)
	s.setDue(retryOf(cluster), time.Now().Add(delay))
	return delay
}

// driftSchedule is a cron expression for drift checks, as written and parsed.
type driftSchedule struct {
	text  string
	times cron.Schedule
}

// parseDriftSchedule parses the cron expression zoned, which is text with an optional time zone in front. Errors quote text.
func parseDriftSchedule(text, zoned string) (driftSchedule, error) {
	times, err := cron.ParseStandard(zoned)
	if err != nil {
		return driftSchedule{}, fmt.Errorf(
			"drift schedule %q: %w; write a cron expression such as \"*/10 * * * *\", or \"@every 10m\"", text, err)
	}
	if times.Next(time.Now()).IsZero() { // a zero time would always be due
		return driftSchedule{}, fmt.Errorf("drift schedule %q names a day that never comes", text)
	}
	return driftSchedule{text: text, times: times}, nil
}

// SetDriftSchedule gives a cluster its own cron schedule for drift checks, in UTC unless text names a time zone. If text is empty or
// invalid, the cluster is checked together with all others again. Setting the same text again changes nothing.
func (s *Schedule) SetDriftSchedule(cluster, text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.drift[cluster].text == text {
		return nil
	}

	delete(s.drift, cluster)
	delete(s.due, driftCheckOf(cluster))
	if text == "" {
		return nil
	}

	zoned := text
	if !strings.Contains(text, "TZ=") {
		zoned = "CRON_TZ=UTC " + text
	}
	own, err := parseDriftSchedule(text, zoned)
	if err != nil {
		return err
	}

	s.drift[cluster] = own
	s.scheduleDriftCheck(cluster)
	return nil
}

// NextDriftCheck returns the time of the cluster's next drift check.
func (s *Schedule) NextDriftCheck(cluster string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, own := s.drift[cluster]; !own {
		cluster = allClusters
	}
	return s.due[driftCheckOf(cluster)]
}

// scheduleDriftCheck sets the time of the next drift check. Jitter only adds time, so the same cron time cannot fire twice. The
// caller must hold s.mu.
func (s *Schedule) scheduleDriftCheck(cluster string) {
	times := s.drift[cluster].times
	next := times.Next(time.Now())
	interval := times.Next(next).Sub(next)
	jitter := s.randomJitter(min(s.cfg.DriftJitter, interval/jitterDivisor))
	s.setDue(driftCheckOf(cluster), next.Add(jitter))
}
