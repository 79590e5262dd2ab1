// Package outbox saves, batches, retries and gives up what the service sends: audit records, commit statuses and notifications.
//
// An output implements [Receiver], and gets a [Queue] from [Open]. Each queue has a goroutine of its own, so a receiver that is down
// delays no other. A message leaves its [Store] only after it was delivered. So a kill can repeat a message, and cannot lose it.
package outbox

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// patience is how long one receiver may keep another waiting. One that takes longer to fail counts as hanging.
	patience = 5 * time.Second
	// shutdownTimeout limits the last round of deliveries when the service stops.
	shutdownTimeout = 10 * time.Second
)

// A line is a [Queue] of any type of message.
type line interface {
	run(ctx context.Context)
	deliverInBackground(ctx context.Context)
	isHanging() bool
	isDirect() bool
	Wake()
}

// An Outbox runs the queues of one term of the service. It is safe for concurrent use.
type Outbox struct {
	window window
	// opened receives when there is a queue that Run has not started.
	opened chan struct{}

	mu sync.Mutex
	// lines are in the order in which they were opened.
	lines     []line
	unstarted []line
}

// New returns an Outbox without queues.
func New() *Outbox {
	return &Outbox{window: window{due: make(chan struct{}, 1)}, opened: make(chan struct{}, 1)}
}

func (o *Outbox) add(l line) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines, l)
	o.unstarted = append(o.unstarted, l)
	signal(o.opened)
}

func (o *Outbox) remove(l line) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = slices.DeleteFunc(o.lines, func(other line) bool { return other == l })
}

func (o *Outbox) listLines() []line {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.lines)
}

// Run delivers until ctx ends, and then makes a last round. What is still queued after that is left to the next leader.
func (o *Outbox) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	tasks.Go(func() { o.deliverBatches(ctx) })

	for ctx.Err() == nil {
		o.mu.Lock()
		for _, l := range o.unstarted {
			tasks.Go(func() { l.run(ctx) })
		}
		o.unstarted = nil
		o.mu.Unlock()

		select {
		case <-o.opened:
		case <-ctx.Done():
		}
	}

	// The last round does not wait for the attempts in progress, or one receiver that hangs would use up the time of all.
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	for _, l := range o.listLines() {
		if !l.isDirect() {
			tasks.Go(func() { l.deliverInBackground(last) })
		}
	}
	o.deliverDirect(last, &tasks)
	tasks.Wait()
}

// deliverBatches delivers each batch that the window has collected, until ctx ends.
func (o *Outbox) deliverBatches(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()

	for {
		select {
		case <-o.window.due:
			o.deliverDirect(ctx, &tasks)
		case <-ctx.Done():
			return
		}
	}
}

// deliverDirect delivers the direct queues in the order in which they were opened, so that no commit status announces a result
// that the audit log lacks. That order gives way to a receiver that hangs.
func (o *Outbox) deliverDirect(ctx context.Context, tasks *sync.WaitGroup) {
	for _, l := range o.listLines() {
		if !l.isDirect() {
			continue
		}
		if l.isHanging() {
			l.Wake()
			continue
		}

		done := make(chan struct{})
		tasks.Go(func() {
			defer close(done)
			l.deliverInBackground(ctx)
		})

		select {
		case <-done:
		case <-time.After(patience):
		}
	}
}
