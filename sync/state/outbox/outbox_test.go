package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

const hangTime = time.Minute

var errDown = errors.New("down")

// An output is a receiver with its queue and its document.
type output struct {
	store *outbox.Store
	queue *outbox.Queue[string]

	mu sync.Mutex
	// attempt, if set, is called first in each attempt.
	attempt  func(context.Context) error
	got      []string
	attempts int
}

func openOutput(box *outbox.Outbox, doc *state.Document, policy outbox.Policy) *output {
	var contents []string
	state.Load(doc, &contents)

	var saved []outbox.Message[string]
	for _, content := range contents {
		saved = append(saved, outbox.Message[string]{Content: content})
	}

	policy.Capacity, policy.MinBackoff, policy.MaxBackoff = 100, time.Second, time.Hour
	o := &output{}
	o.store = outbox.NewStore(doc, func() []string { return o.queue.Contents() })
	o.queue = outbox.Open(box, o.store, o, policy, saved)
	return o
}

func newOutput(t *testing.T, box *outbox.Outbox, policy outbox.Policy) *output {
	return openOutput(box, statetest.Document(t, filepath.Join(t.TempDir(), "output.json")), policy)
}

func (o *output) Deliver(ctx context.Context, batch []string) error {
	o.mu.Lock()
	attempt := o.attempt
	o.attempts++
	o.mu.Unlock()
	if attempt != nil {
		if err := attempt(ctx); err != nil {
			return err
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.got = append(o.got, batch...)
	return nil
}

func (o *output) Lost(message string, _ error) { panic("lost " + message) }

func (o *output) setAttempt(attempt func(context.Context) error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.attempt = attempt
}

func (o *output) add(id, content string) {
	o.store.Lock()
	defer o.store.Unlock()
	o.queue.Add(outbox.Message[string]{ID: id, Content: content})
	o.store.Save()
}

func (o *output) want(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()

	o.mu.Lock()
	defer o.mu.Unlock()
	if diff := cmp.Diff(want, o.got); diff != "" {
		t.Errorf("delivered (-want +got):\n%s", diff)
	}
}

func hang(ctx context.Context) error {
	select {
	case <-time.After(hangTime):
	case <-ctx.Done():
	}
	return errDown
}

func run(t *testing.T, box *outbox.Outbox) {
	var running sync.WaitGroup
	running.Go(func() { box.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
}

func TestTheDelayDoublesToItsLimitAndBeginsAnewAfterADelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var want []time.Duration
		for delay := time.Second; delay < time.Hour; delay *= 2 {
			want = append(want, delay)
		}
		want = append(want, time.Hour, time.Hour)

		box := outbox.New()
		o := newOutput(t, box, outbox.Policy{})
		run(t, box)

		for _, message := range []string{"first", "second"} {
			attempts := make(chan time.Time, len(want)+1)
			o.setAttempt(func(context.Context) error {
				attempts <- time.Now()
				if len(attempts) < cap(attempts) {
					return errDown
				}
				return nil
			})
			o.add("", message)
			o.queue.Wake()
			time.Sleep(5 * time.Hour)
			synctest.Wait()
			close(attempts)

			var got []time.Duration
			last := <-attempts
			for at := range attempts {
				got = append(got, at.Sub(last))
				last = at
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("delays of the %s message (-want +got):\n%s", message, diff)
			}
		}
	})
}

func TestAReceiverThatHangsDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		box := outbox.New()
		hanging := newOutput(t, box, outbox.Policy{InOrder: true})
		hanging.setAttempt(hang)
		run(t, box)
		working := newOutput(t, box, outbox.Policy{InOrder: true}) // it is configured while the service runs

		for _, message := range []string{"down", "recovered"} {
			for _, o := range []*output{hanging, working} {
				o.add("", message)
				o.queue.Wake()
			}
			synctest.Wait()
		}
		working.want(t, "down", "recovered")

		hanging.setAttempt(nil)
		time.Sleep(hangTime)
		hanging.want(t, "down", "recovered")
	})
}

func TestASenderWaitsOnlyOnceForAReceiverThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		box := outbox.New()
		o := newOutput(t, box, outbox.Policy{InOrder: true, Direct: true})
		o.setAttempt(hang)
		run(t, box)

		began := time.Now()
		for _, message := range []string{"a", "b", "c"} {
			o.add("", message)
			if err := o.queue.Send(t.Context(), "sender", ""); !errors.Is(err, outbox.ErrDeferred) {
				t.Errorf("Send() = %v, want ErrDeferred", err)
			}
		}
		if waited := time.Since(began); waited != hangTime {
			t.Errorf("the sender has waited for %s, want %s", waited, hangTime)
		}

		o.setAttempt(nil)
		time.Sleep(2 * hangTime)
		o.want(t, "a", "b", "c")
	})
}

func TestABatchKeepsTheOrderOfItsQueuesUnlessOneHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		box := outbox.New()
		first := newOutput(t, box, outbox.Policy{Direct: true, BatchSize: 100})
		second := newOutput(t, box, outbox.Policy{Direct: true, BatchSize: 100})
		run(t, box)

		// So many senders are active that the next messages are collected.
		for i := range 17 {
			first.queue.Send(t.Context(), fmt.Sprint(i), "")
		}
		first.setAttempt(hang)
		for _, o := range []*output{first, second} {
			for _, message := range []string{"a", "b"} {
				o.add("", message)
				o.queue.Send(t.Context(), message, "")
			}
		}

		time.Sleep(3 * time.Second)
		second.want(t)
		time.Sleep(5 * time.Second)
		second.want(t, "a", "b")
		if second.attempts != 1 {
			t.Errorf("the batch took %d attempts, want 1", second.attempts)
		}
	})
}

func TestAMessageThatIsReplacedDuringAnAttemptStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutput(t, outbox.New(), outbox.Policy{})
		o.add("status", "pending")
		o.setAttempt(func(context.Context) error {
			o.setAttempt(nil)
			o.add("status", "success")
			return nil
		})

		o.queue.Flush(t.Context())
		o.queue.Flush(t.Context())
		o.want(t, "pending", "success")
	})
}

func TestAHeldQueueIsLeftToTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		box := outbox.New()
		o := newOutput(t, box, outbox.Policy{IsHeld: func(context.Context) bool { return true }})
		o.add("", "a")

		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		box.Run(ctx)
		o.want(t)
	})
}

// A dyingBucket accepts a number of writes. The process that makes the next one counts as killed.
type dyingBucket struct {
	*statetest.Bucket
	mu     sync.Mutex
	writes int
}

func (b *dyingBucket) Put(ctx context.Context, key string, data []byte, etag string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.writes--; b.writes < 0 {
		return "", errDown
	}
	return b.Bucket.Put(ctx, key, data, etag)
}

// A leader queues each event, and notes that in another document, as a rollout does with its notifications. It is killed after each
// of its writes in turn, and a standby without its cache goes on.
func TestAKillAtAnyWriteLosesNoMessage(t *testing.T) {
	events := []string{"a", "b", "c", "d", "e", "f"}

	lead := func(t *testing.T, bucket *statetest.Bucket, term string, writes int, err error) []string {
		session := state.NewSession(t.Context(), state.SessionConfig{
			CacheDir: t.TempDir(),
			Store:    state.New(&dyingBucket{Bucket: bucket, writes: 2 + writes}, "state/"), // opening a document is a write
			Term:     term,
			Deadline: func() time.Time { return time.Now().Add(time.Hour) },
			Log:      slog.New(slog.DiscardHandler),
		})
		defer session.Close()

		progress, _ := session.Open("progress.json")
		doc, _ := session.Open("output.json")
		o := openOutput(outbox.New(), doc, outbox.Policy{InOrder: true})
		o.setAttempt(func(context.Context) error { return err })

		done := 0
		for state.Load(progress, &done); done < len(events); done++ {
			o.add("", events[done])
			progress.Save(done + 1)
			session.Flush()
			o.queue.Flush(t.Context())
		}
		o.queue.Flush(t.Context())
		return o.got
	}

	for writes := range 2 * len(events) {
		synctest.Test(t, func(t *testing.T) {
			bucket := &statetest.Bucket{}
			lead(t, bucket, "1", writes, errDown)
			got := lead(t, bucket, "2", 1000, nil)

			if diff := cmp.Diff(events, slices.Compact(got)); diff != "" {
				t.Errorf("killed after %d writes (-want +got):\n%s", writes, diff)
			}
		})
	}
}
