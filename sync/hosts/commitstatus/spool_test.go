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

	"github.com/quorate/quorate/sim/statetest"
)

func newSpool(t *testing.T, dir string, next Poster) *Spool {
	t.Helper()
	s, err := NewSpool(statetest.Document(t, filepath.Join(dir, "statuses.json")), next)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAStatusSurvivesAnUnreachableRemoteAndARestart(t *testing.T) {
	b, dir := &board{away: errAway}, t.TempDir()
	spool := newSpool(t, dir, b)
	for _, s := range []Status{
		applying("ha", Pending, "rolling zone a"),
		applying("b", Success, "converged"),
		applying("ha", Success, "converged"), // replaces the first
	} {
		if err := spool.Post(t.Context(), s); !errors.Is(err, ErrDeferred) || !errors.Is(err, errAway) {
			t.Fatalf("error = %v, want it deferred because %v", err, errAway)
		}
	}
	b.away = nil
	restarted := newSpool(t, dir, b)
	if err := restarted.Post(t.Context(), applying("c", Success, "converged")); err != nil {
		t.Fatal(err)
	}
	want := map[key]Status{}
	for _, cluster := range []string{"ha", "b", "c"} {
		s := applying(cluster, Success, "converged")
		want[s.key()] = s
	}
	if diff := cmp.Diff(want, b.shown, cmp.AllowUnexported(key{})); diff != "" {
		t.Errorf("shown (-want +got):\n%s", diff)
	}
	if b.posts != 3 {
		t.Errorf("%d posts, want 3", b.posts)
	}
	if left := restarted.Len(); left != 0 {
		t.Errorf("left in the spool: %d", left)
	}
}

func TestAPendingStatusThatCameTooSoonIsPostedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &board{away: ErrTooSoon}
		spool := newSpool(t, t.TempDir(), b)
		rolling := applying("a", Pending, "rolling")
		done := applying("b", Success, "converged")
		err := errors.Join(spool.Post(t.Context(), rolling), spool.Post(t.Context(), applying("b", Pending, "rolling")))
		b.away = nil
		err = errors.Join(err, spool.Post(t.Context(), done))
		if err != nil || len(b.shown) != 1 || b.shown[done.key()] != done {
			t.Fatalf("only the result should be shown at once: %v, %v", b.shown, err)
		}
		time.Sleep(tooSoonDelay)
		if err := spool.Flush(t.Context()); err != nil || b.shown[rolling.key()] != rolling {
			t.Errorf("later: %v, %v", b.shown, err)
		}
	})
}

func TestFlushPostsWhatWaited(t *testing.T) {
	b, dir := &board{away: errAway}, t.TempDir()
	spool := newSpool(t, dir, b)
	first, second := applying("z", Success, "converged"), applying("a", Success, "converged")
	second.At = noon.Add(time.Minute)
	for _, s := range []Status{second, first} {
		if err := spool.Post(t.Context(), s); !errors.Is(err, ErrDeferred) {
			t.Fatal(err)
		}
	}
	if err := spool.Flush(t.Context()); !errors.Is(err, ErrDeferred) {
		t.Errorf("flush to nobody: %v", err)
	}
	b.away = nil
	if err := spool.Flush(t.Context()); err != nil || b.posts != 2 {
		t.Errorf("flush: %v after %d posts", err, b.posts)
	}
}

// killed stands for a process that dies while it posts: the remote has the status, nobody here knows.
type killed struct{ *board }

func (k killed) Post(ctx context.Context, s Status) error {
	if err := k.board.Post(ctx, s); err != nil {
		return err
	}
	panic("kill -9")
}

func TestAProcessKilledWhilePostingPostsAgain(t *testing.T) {
	b, dir := &board{}, t.TempDir()
	func() {
		defer func() { _ = recover() }()
		_ = newSpool(t, dir, killed{b}).Post(t.Context(), applying("ha", Success, "converged"))
	}()
	if err := newSpool(t, dir, b).Flush(t.Context()); err != nil || b.posts != 2 {
		t.Errorf("flush: %v after %d posts", err, b.posts)
	}
}

func TestHistoryDoesNotGrowTheDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := &board{}, t.TempDir()
		spool := newSpool(t, dir, b)
		post := func(s Status) {
			if err := spool.Post(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		const maxFinished = 50
		spool.maxFinished = maxFinished
		post(applying("rolling", Pending, "waiting"))
		for i := range maxFinished + 20 {
			post(applying(fmt.Sprint(i), Success, "converged"))
		}
		spool, b.posts = newSpool(t, dir, b), 0
		post(applying(fmt.Sprint(maxFinished), Success, "converged"))
		if len(spool.prune()) != maxFinished+1 || len(spool.Pending()) != 1 || b.posts != 0 {
			t.Errorf("%d entries, %d pending, %d posted again", len(spool.prune()), len(spool.Pending()), b.posts)
		}
	})
}

func TestAFullDiskStillPosts(t *testing.T) {
	b, dir := &board{}, filepath.Join(t.TempDir(), "spool")
	spool := newSpool(t, dir, b)
	if err := errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)); err != nil { // so that nothing can be kept in it
		t.Fatal(err)
	}
	if err := spool.Post(t.Context(), applying("ha", Success, "converged")); err == nil || errors.Is(err, ErrDeferred) {
		t.Errorf("error = %v", err)
	}
	if b.posts != 1 {
		t.Errorf("%d posts", b.posts)
	}
}

// picky takes some statuses, and remembers all that it was asked for.
type picky struct {
	asked []string
	err   map[string]error // by context
}

func (p *picky) Post(_ context.Context, s Status) error {
	p.asked = append(p.asked, s.Context)
	return p.err[s.Context]
}

func TestARejectedStatusIsGivenUpAndHoldsNothingUp(t *testing.T) {
	rejected := fmt.Errorf("%w: no such commit", ErrRejected)
	away := errors.New("away")
	p := &picky{err: map[string]error{"quorate/apply/a": away, "quorate/apply/b": away, "quorate/apply/c": away}}
	spool := newSpool(t, t.TempDir(), p)
	for _, cluster := range []string{"a", "b", "c"} {
		if err := spool.Post(t.Context(), applying(cluster, Success, "converged")); !errors.Is(err, ErrDeferred) {
			t.Fatal(err)
		}
	}
	p.err = map[string]error{"quorate/apply/a": rejected, "quorate/apply/b": away}
	if err := spool.Flush(t.Context()); !errors.Is(err, ErrRejected) || !errors.Is(err, ErrDeferred) {
		t.Errorf("flush: %v", err)
	}
	if left := spool.Len(); left != 1 {
		t.Errorf("kept %d, want the one that was only away", left)
	}
}

func TestAStatusIsNotTriedForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &picky{err: map[string]error{"quorate/apply/a": errors.New("away")}}
		spool := newSpool(t, t.TempDir(), p)
		if err := spool.Post(t.Context(), applying("a", Success, "converged")); !errors.Is(err, ErrDeferred) {
			t.Fatal(err)
		}
		time.Sleep(maxRetryAge + time.Hour)
		if err := spool.Flush(t.Context()); err == nil || errors.Is(err, ErrDeferred) || spool.Len() != 0 {
			t.Errorf("flush: %v, kept %d", err, spool.Len())
		}
	})
}
