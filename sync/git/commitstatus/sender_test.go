package commitstatus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

func newSender(t *testing.T, dir string, next Poster) *Sender {
	t.Helper()
	return NewSender(Config{State: statetest.Document(t, filepath.Join(dir, "statuses.json")), Next: next, Outbox: outbox.New()})
}

func TestAStatusSurvivesAnUnreachableRemoteAndARestart(t *testing.T) {
	b, dir := &fakePoster{err: errUnreachable}, t.TempDir()
	sender := newSender(t, dir, b)
	for _, s := range []Status{
		applyStatus("ha", Pending, "rolling zone a"),
		applyStatus("b", Success, "converged"),
		applyStatus("ha", Success, "converged"), // replaces the first
	} {
		if err := sender.Post(t.Context(), s); !errors.Is(err, outbox.ErrDeferred) || !errors.Is(err, errUnreachable) {
			t.Fatalf("error = %v, want it deferred because %v", err, errUnreachable)
		}
	}
	b.err = nil
	restarted := newSender(t, dir, b)
	if err := restarted.Post(t.Context(), applyStatus("c", Success, "converged")); err != nil {
		t.Fatal(err)
	}
	want := map[key]Status{}
	for _, cluster := range []string{"ha", "b", "c"} {
		s := applyStatus(cluster, Success, "converged")
		want[s.key()] = s
	}
	if diff := cmp.Diff(want, b.shown, cmp.AllowUnexported(key{})); diff != "" {
		t.Errorf("shown (-want +got):\n%s", diff)
	}
	if b.posts != 3 {
		t.Errorf("got %d posts, want 3", b.posts)
	}
	if left := restarted.Len(); left != 0 {
		t.Errorf("%d statuses are still queued, want 0", left)
	}
}

func TestAPendingStatusThatCameTooSoonIsPostedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &fakePoster{err: ErrTooSoon}
		sender := newSender(t, t.TempDir(), b)
		rolling := applyStatus("a", Pending, "rolling")
		done := applyStatus("b", Success, "converged")
		err := errors.Join(sender.Post(t.Context(), rolling), sender.Post(t.Context(), applyStatus("b", Pending, "rolling")))
		b.err = nil
		err = errors.Join(err, sender.Post(t.Context(), done))
		if err != nil || len(b.shown) != 1 || b.shown[done.key()] != done {
			t.Fatalf("only the result should be shown at once: %v, %v", b.shown, err)
		}
		time.Sleep(tooSoonDelay)
		if err := sender.Flush(t.Context()); err != nil || b.shown[rolling.key()] != rolling {
			t.Errorf("after tooSoonDelay: shown = %v, error = %v; want the pending status shown", b.shown, err)
		}
	})
}

func TestFlushPostsQueuedStatuses(t *testing.T) {
	b, dir := &fakePoster{err: errUnreachable}, t.TempDir()
	sender := newSender(t, dir, b)
	first, second := applyStatus("z", Success, "converged"), applyStatus("a", Success, "converged")
	second.At = noon.Add(time.Minute)
	for _, s := range []Status{second, first} {
		if err := sender.Post(t.Context(), s); !errors.Is(err, outbox.ErrDeferred) {
			t.Fatal(err)
		}
	}
	if err := sender.Flush(t.Context()); !errors.Is(err, outbox.ErrDeferred) {
		t.Errorf("Flush() while the remote is unreachable = %v, want ErrDeferred", err)
	}
	b.err = nil
	if err := sender.Flush(t.Context()); err != nil || b.posts != 2 {
		t.Errorf("Flush() = %v after %d posts, want success after 2", err, b.posts)
	}
}

// crashingPoster simulates a process that is killed after the remote has received a status and before the sender records that.
type crashingPoster struct{ *fakePoster }

func (k crashingPoster) Post(ctx context.Context, s Status) error {
	if err := k.fakePoster.Post(ctx, s); err != nil {
		return err
	}
	panic("kill -9")
}

func TestAProcessKilledWhilePostingPostsAgain(t *testing.T) {
	b, dir := &fakePoster{}, t.TempDir()
	func() {
		defer func() { _ = recover() }()
		_ = newSender(t, dir, crashingPoster{b}).Post(t.Context(), applyStatus("ha", Success, "converged"))
	}()
	if err := newSender(t, dir, b).Flush(t.Context()); err != nil || b.posts != 2 {
		t.Errorf("Flush() = %v after %d posts, want success after 2", err, b.posts)
	}
}

func TestHistoryDoesNotGrowTheDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := &fakePoster{}, t.TempDir()
		sender := newSender(t, dir, b)
		post := func(s Status) {
			if err := errors.Join(sender.Post(t.Context(), s), sender.Flush(t.Context())); err != nil { // so many are batched
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		const maxFinished = 50
		sender.maxFinished = maxFinished
		post(applyStatus("rolling", Pending, "waiting"))
		for i := range maxFinished + 20 {
			post(applyStatus(fmt.Sprint(i), Success, "converged"))
		}
		sender, b.posts = newSender(t, dir, b), 0
		post(applyStatus(fmt.Sprint(maxFinished), Success, "converged"))
		if len(sender.prune()) != maxFinished+1 || len(sender.Pending()) != 1 || b.posts != 0 {
			t.Errorf("got %d entries, %d pending and %d posted again; want maxFinished+1, 1 and 0", len(sender.prune()), len(sender.Pending()), b.posts)
		}
	})
}

func TestStatusIsPostedEvenIfTheSenderCannotBeSaved(t *testing.T) {
	b, dir := &fakePoster{}, filepath.Join(t.TempDir(), "sender")
	sender := newSender(t, dir, b)
	if err := errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)); err != nil { // a file in place of the folder makes every save fail
		t.Fatal(err)
	}
	if err := sender.Post(t.Context(), applyStatus("ha", Success, "converged")); err == nil || errors.Is(err, outbox.ErrDeferred) {
		t.Errorf("Post() = %v, want an error from saving that is not ErrDeferred", err)
	}
	if b.posts != 1 {
		t.Errorf("got %d posts, want 1", b.posts)
	}
}

// failingPoster fails with a configured error for some contexts. It records the context of every call.
type failingPoster struct {
	calls []string
	err   map[string]error // by context
}

func (p *failingPoster) Post(_ context.Context, s Status) error {
	p.calls = append(p.calls, s.Context)
	return p.err[s.Context]
}

func TestRejectedStatusIsDroppedAndDoesNotBlockOthers(t *testing.T) {
	rejected := fmt.Errorf("%w: no such commit", ErrRejected)
	unreachable := errors.New("away")
	p := &failingPoster{err: map[string]error{"quorate/apply/a": unreachable, "quorate/apply/b": unreachable, "quorate/apply/c": unreachable}}
	sender := newSender(t, t.TempDir(), p)
	for _, cluster := range []string{"a", "b", "c"} {
		if err := sender.Post(t.Context(), applyStatus(cluster, Success, "converged")); !errors.Is(err, outbox.ErrDeferred) {
			t.Fatal(err)
		}
	}
	p.err = map[string]error{"quorate/apply/a": rejected, "quorate/apply/b": unreachable}
	if err := sender.Flush(t.Context()); !errors.Is(err, ErrRejected) || !errors.Is(err, outbox.ErrDeferred) {
		t.Errorf("Flush() = %v, want both ErrRejected and ErrDeferred", err)
	}
	if left := sender.Len(); left != 1 {
		t.Errorf("%d statuses are still queued, want only the one with a temporary error", left)
	}
}

func TestStatusIsDroppedAfterMaxRetryAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &failingPoster{err: map[string]error{"quorate/apply/a": errors.New("away")}}
		sender := newSender(t, t.TempDir(), p)
		if err := sender.Post(t.Context(), applyStatus("a", Success, "converged")); !errors.Is(err, outbox.ErrDeferred) {
			t.Fatal(err)
		}
		time.Sleep(maxRetryAge + time.Hour)
		if err := sender.Flush(t.Context()); err == nil || errors.Is(err, outbox.ErrDeferred) || sender.Len() != 0 {
			t.Errorf("Flush() = %v with %d statuses queued, want a permanent error and an empty queue", err, sender.Len())
		}
	})
}
