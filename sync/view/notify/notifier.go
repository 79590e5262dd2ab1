package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/rollouts"
)

const (
	// queued bounds the notices that wait for a receiver; one that is away for longer gets the newest.
	queued = 100
	// pauses between attempts double from the first to the longest, for as long as trying.
	firstPause   = time.Second
	longestPause = 5 * time.Minute
	trying       = 24 * time.Hour
	// sendLimit bounds one attempt, and lastLimit what is still sent when the service stops.
	sendLimit = 10 * time.Second
	lastLimit = 10 * time.Second
)

// A Receiver takes notices. Its errors name nothing secret.
type Receiver interface {
	// Service is its make in one word, such as "slack".
	Service() string
	// Send returns an error that is [ErrRefused] if trying again is of no use.
	Send(ctx context.Context, n Notice) error
}

// ErrRefused says that a receiver will never take a notice as it is sent.
var ErrRefused = errors.New("refused")

// Config is what a [Notifier] works with.
type Config struct {
	Receivers []Receiver
	// State holds what was sent and what must still be sent, over restarts.
	State *state.Document
	// Page is the address of the page about a commit of a cluster; nil if there are none.
	Page func(cluster, commit string) string
	// Rollout, if set, is the latest rollout of a cluster, or zero.
	Rollout func(cluster string) rollouts.Record
	// Told, if set, hears what became of each notice at each receiver.
	Told func(service string, sent bool)
	Log  *slog.Logger
}

// A Notifier sends notifications. Its methods may be called from many goroutines at once; only one [Notifier.Run] may
// run.
type Notifier struct {
	cfg  Config
	wake chan struct{} // holds one if there is something new to send

	mu    sync.Mutex
	saved savedState
}

// New takes up what an earlier process remembered, and what it could not send.
func New(c Config) *Notifier {
	if c.Told == nil {
		c.Told = func(string, bool) {}
	}
	k := load(c.State)
	var names []string
	for i, r := range c.Receivers {
		names = append(names, name(i, r))
	}
	maps.DeleteFunc(k.Outbox, func(name string, _ []queuedNotice) bool { return !slices.Contains(names, name) })
	return &Notifier{cfg: c, wake: make(chan struct{}, 1), saved: k}
}

// Observe takes every status of a cluster, and returns its events. It does not wait for their delivery, but they are saved
// when it returns.
func (n *Notifier) Observe(s status.Status) []status.Event {
	var halted Rollout
	if s.Operation.Halted && n.cfg.Rollout != nil {
		if record := n.cfg.Rollout(s.Name); record.State == rollouts.Halted {
			halted = rolloutOf(record)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	incidents, wasOpen := n.saved.Clusters[s.Name]
	events := incidents.Observe(s, time.Now())
	if incidents.IsZero() && !wasOpen {
		return events
	}
	n.saved.Clusters[s.Name] = incidents
	if incidents.IsZero() {
		delete(n.saved.Clusters, s.Name)
	}
	for _, e := range events {
		notice := Notice{Cluster: s.Name, Commit: s.Commit, Kind: e.Kind, Code: e.Code, Sentence: e.Cause, Remedy: e.Remedy, Since: e.Since, Over: e.Resolved}
		if e.Kind == status.EventHalted {
			notice.Rollout = halted
		}
		if n.cfg.Page != nil {
			notice.URL = n.cfg.Page(s.Name, s.Commit)
		}
		n.enqueue(notice)
	}
	n.save()
	return events
}

// Forget drops the open problems of a cluster that is no longer managed.
func (n *Notifier) Forget(cluster string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.saved.Clusters, cluster)
	n.save()
}

// enqueue makes place by giving up the oldest.
func (n *Notifier) enqueue(notice Notice) {
	for i, r := range n.cfg.Receivers {
		waiting := append(n.saved.Outbox[name(i, r)], queuedNotice{notice, time.Now()})
		if len(waiting) > queued {
			n.cfg.Log.Warn("too many notifications wait; one is given up", "service", r.Service(), "cluster", waiting[0].Notice.Cluster, "kind", waiting[0].Notice.Kind)
			waiting = waiting[1:]
		}
		n.saved.Outbox[name(i, r)] = waiting
	}
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

func (n *Notifier) save() {
	if err := n.cfg.State.Save(n.saved); err != nil {
		n.cfg.Log.Warn("a restart may send notifications again, or not at all", "error", fmt.Errorf("what was notified: %w", err))
	}
}

// Run sends until ctx ends, and then for ten seconds what is left. What a receiver did not take by then waits
// for the next process.
func (n *Notifier) Run(ctx context.Context) {
	for wait := firstPause; ctx.Err() == nil; {
		var again <-chan time.Time // never, if nothing is left
		if n.round(ctx) {
			again = time.After(wait)
			wait = min(2*wait, longestPause)
		} else {
			wait = firstPause
		}
		select {
		case <-n.wake: // it is no reason to wait with what is new that some other receiver is away
		case <-again:
		case <-ctx.Done():
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastLimit)
	defer cancel()
	n.round(last)
}

// round hands each receiver what waits for it, side by side, and says whether something is left.
func (n *Notifier) round(ctx context.Context) (left bool) {
	var all sync.WaitGroup
	for i, r := range n.cfg.Receivers {
		all.Go(func() { n.deliver(ctx, r, name(i, r)) })
	}
	all.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.saved.Outbox) > 0
}

// deliver sends what waits for one receiver in its order, and stops at the first notice that it does not take:
// that something is over is not said before that it began.
func (n *Notifier) deliver(ctx context.Context, r Receiver, to string) {
	n.mu.Lock()
	waiting := slices.Clone(n.saved.Outbox[to])
	n.mu.Unlock()
	for _, p := range waiting {
		// An attempt that began is finished also while the service stops.
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendLimit)
		err := r.Send(attempt, p.Notice)
		cancel()
		final := err == nil || errors.Is(err, ErrRefused) || time.Since(p.Queued) > trying
		if err != nil {
			n.cfg.Log.Warn("a notification was not sent", "service", r.Service(), "cluster", p.Notice.Cluster, "kind", p.Notice.Kind, "givenUp", final, "error", err)
		}
		if !final {
			return
		}
		n.cfg.Told(r.Service(), err == nil)
		n.done(p, to)
		if ctx.Err() != nil {
			return
		}
	}
}

// done takes a notice out of what waits for a receiver. A process that is killed before that sends it twice.
func (n *Notifier) done(p queuedNotice, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saved.Outbox[to] = slices.DeleteFunc(n.saved.Outbox[to], func(other queuedNotice) bool { return other.Notice == p.Notice })
	if len(n.saved.Outbox[to]) == 0 {
		delete(n.saved.Outbox, to)
	}
	n.save()
}

// name of a receiver, which holds nothing of its address: that is a secret.
func name(i int, r Receiver) string { return fmt.Sprintf("%s %d", r.Service(), i+1) }

// text is the notice in one paragraph, with its first line apart.
func (n Notice) text() (title, body string) {
	title = n.Cluster + ": " + string(n.Kind)
	body = cmp.Or(printable.Line(n.Sentence), "no reason is known")
	if n.Kind == status.EventRecovered {
		body = "Over after " + printable.Duration(n.Over.Sub(n.Since)) + ": " + body
	}
	if n.Kind == status.EventHalted && n.Rollout.Change != "" {
		body = printable.Line(n.Rollout.Change) + ": " + body
	}
	if n.Remedy != "" {
		body += "; " + printable.Line(n.Remedy)
	}
	if n.Code != "" {
		body += " [" + string(n.Code) + "]"
	}
	if n.Rollout.PullRequest != "" {
		body += " " + printable.Line(n.Rollout.PullRequest)
	}
	return title, body + "\nOn call: " + runbook
}
