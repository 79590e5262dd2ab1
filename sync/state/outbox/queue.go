package outbox

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/netutil"
)

var (
	// ErrRejected is wrapped by a receiver that will never accept a message. The message is given up.
	ErrRejected = errors.New("refused")
	// ErrTooSoon is wrapped by a receiver that works, but wants a message later.
	ErrTooSoon = errors.New("too soon")
	// ErrDeferred means that a message was not delivered, and stays queued.
	ErrDeferred = errors.New("kept to be delivered later")
	// ErrFull is why the oldest message of a full queue is lost.
	ErrFull = errors.New("too many messages wait")
)

// A Receiver takes the messages of one queue.
type Receiver[M any] interface {
	// Deliver makes one attempt, for all of the batch or none. It must be safe to repeat. Its calls do not overlap.
	Deliver(ctx context.Context, batch []M) error
	// Lost reports a message that was given up. It is called with the lock of the [Store] held.
	Lost(message M, cause error)
}

// A Throttler is a [Receiver] that limits its own rate.
type Throttler[M any] interface {
	// IsDue reports whether a message may be delivered now. It is called with the lock of the [Store] held.
	IsDue(message M) bool
}

// A Policy says how a queue treats its messages.
type Policy struct {
	// Name is that of the queue's task in the watchdog.
	Name string
	// Capacity is how many messages may wait. Beyond it, the oldest is lost.
	Capacity int
	// BatchSize is the most messages in one attempt. Zero means one.
	BatchSize int
	// InOrder makes a message that has failed hold up those behind it.
	InOrder bool
	// Direct is set if the senders deliver with [Queue.Send].
	Direct bool
	// The time between attempts doubles from MinBackoff to MaxBackoff. A message that fails after MaxAge is lost, unless that is zero.
	MinBackoff, MaxBackoff, MaxAge time.Duration
	// IsHeld, if set, reports whether the outbox must not deliver by itself, because the messages are another leader's by now.
	IsHeld func(context.Context) bool
}

// A Message is one entry of a queue.
type Message[M any] struct {
	// ID, if set, makes the message replace a queued one with the same ID.
	ID string
	// Group keeps the message out of the batches of other groups. It must be empty in a queue that is in order.
	Group   string
	Content M
	Queued  time.Time

	failedAt time.Time
}

// A Queue has the messages that wait for one receiver. Its caller must hold the lock of the [Store], except for the methods that
// deliver: Send, Flush and Wake.
type Queue[M any] struct {
	outbox   *Outbox
	store    *Store
	receiver Receiver[M]
	policy   Policy

	wake, closed chan struct{}
	// delivering is held during a round of attempts. It is locked before the store.
	delivering netutil.Mutex
	// hangs is set while the last attempt has been slow to fail.
	hangs atomic.Bool

	messages []*Message[M]
	byID     map[string]*Message[M]
}

// Open returns the queue of a receiver, with the messages that an earlier process has saved.
func Open[M any](o *Outbox, store *Store, receiver Receiver[M], policy Policy, saved []Message[M]) *Queue[M] {
	q := &Queue[M]{
		outbox:   o,
		store:    store,
		receiver: receiver,
		policy:   policy,
		wake:     make(chan struct{}, 1),
		closed:   make(chan struct{}),
		byID:     map[string]*Message[M]{},
	}
	for _, message := range saved {
		q.Add(message)
	}

	o.add(q)
	return q
}

// Close drops the queue of a receiver that no longer exists.
func (q *Queue[M]) Close() {
	q.messages = nil
	clear(q.byID)
	close(q.closed)
	q.outbox.remove(q)
}

// Add queues a message. The caller saves the store afterwards, together with its own changes.
func (q *Queue[M]) Add(message Message[M]) {
	if message.ID == "" {
		message.ID = rand.Text()
	}
	if message.Queued.IsZero() {
		message.Queued = time.Now()
	}
	if old := q.byID[message.ID]; old != nil {
		message.failedAt = old.failedAt
		q.Remove(message.ID)
	}

	q.messages = append(q.messages, &message)
	q.byID[message.ID] = &message

	if len(q.messages) > q.policy.Capacity {
		oldest := q.messages[0]
		q.Remove(oldest.ID)
		q.receiver.Lost(oldest.Content, ErrFull)
	}
}

// Remove takes back a message, if it is queued.
func (q *Queue[M]) Remove(id string) {
	if old := q.byID[id]; old != nil {
		delete(q.byID, id)
		at := slices.Index(q.messages, old)
		q.messages = slices.Delete(q.messages, at, at+1)
	}
}

// Find returns the queued message with an ID, or nil.
func (q *Queue[M]) Find(id string) *Message[M] { return q.byID[id] }

// Messages returns the queue itself, oldest first. While it holds the lock, the caller may sort the messages and edit their content.
func (q *Queue[M]) Messages() []*Message[M] { return q.messages }

// Contents returns a copy of the content of each message, oldest first.
func (q *Queue[M]) Contents() (all []M) {
	for _, message := range q.messages {
		all = append(all, message.Content)
	}
	return all
}
