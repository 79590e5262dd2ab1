package commitstatus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDuplicateStatusIsNotPostedEvenAfterARestart(t *testing.T) {
	b, dir := &fakePoster{}, t.TempDir()
	later := applyStatus("ha", Pending, "waiting for zone a")
	later.At = noon.Add(time.Hour)
	other := applyStatus("ha", Pending, "waiting for zone a")
	other.Commit = strings.Repeat("2", 40)
	for _, s := range []struct {
		Status
		posts int
	}{
		{applyStatus("ha", Pending, "waiting for zone a"), 1},
		{applyStatus("ha", Pending, "waiting for zone a"), 1},
		{later, 1},
		{applyStatus("ha", Pending, "waiting  for\nzone a"), 1},
		{applyStatus("b", Pending, "waiting for zone a"), 2},
		{other, 3},
		{applyStatus("ha", Success, "converged"), 4},
		{applyStatus("ha", Pending, "waiting for zone a"), 5},
	} {
		if err := newSender(t, dir, b).Post(t.Context(), s.Status); err != nil {
			t.Fatal(err)
		}
		if b.posts != s.posts {
			t.Errorf("after %+v: got %d posts, want %d", s.Status, b.posts, s.posts)
		}
	}
}

func TestFirstStatusDoesNotReplaceAnExistingOne(t *testing.T) {
	b, dir := &fakePoster{}, t.TempDir()
	first := applyStatus("ha", Pending, "observing AWS")
	first.First = true
	for _, s := range []Status{first, applyStatus("ha", Success, "converged"), first, applyStatus("ha", Success, "converged")} {
		if err := newSender(t, dir, b).Post(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
	if b.posts != 2 || b.shown[first.key()].State != Success {
		t.Errorf("got %d posts ending in %+v, want 2 ending in success", b.posts, b.shown[first.key()])
	}
}

func TestFailedPostIsNotRecordedAsPosted(t *testing.T) {
	b := &fakePoster{err: errUnreachable}
	sender := newSender(t, t.TempDir(), b)
	if err := sender.Post(t.Context(), applyStatus("ha", Success, "converged")); !errors.Is(err, errUnreachable) {
		t.Fatalf("Post() = %v, want errUnreachable", err)
	}
	b.err = nil
	if err := sender.Post(t.Context(), applyStatus("ha", Success, "converged")); err != nil || b.posts != 1 {
		t.Errorf("second Post() = %v after %d posts, want success after 1", err, b.posts)
	}
}

// The test simulates a rolling update whose status text changes every second.
func TestTextChangesAreThrottledAndTheLastOneIsPosted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &fakePoster{}
		sender := newSender(t, t.TempDir(), b)
		var last Status
		for n := range throttleTextAfter + 30 {
			last = applyStatus("ha", Pending, fmt.Sprintf("waiting %d s for zone a", n))
			if err := sender.Post(t.Context(), last); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if b.posts != throttleTextAfter+3 { // three of the last thirty are posted, one every minTextInterval
			t.Errorf("got %d posts, want throttleTextAfter+3", b.posts)
		}
		if err := sender.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := b.shown[last.key()].Description; got != last.Description || sender.Len() != 0 {
			t.Errorf("shown text = %q with %d statuses queued, want the last text and an empty queue", got, sender.Len())
		}
		if err := sender.Post(t.Context(), applyStatus("ha", Success, "converged")); err != nil {
			t.Fatal(err)
		}
		if got := b.shown[last.key()].State; got != Success {
			t.Errorf("shown state = %s, want success: a state change must not be throttled", got)
		}
	})
}

// GitHub accepts 1000 statuses per commit and context. The test changes the text every 5 s for a week, and alternates between
// two states every ten minutes for half a year.
func TestThrottlingStaysBelowGitHubsStatusLimit(t *testing.T) {
	for name, tt := range map[string]struct {
		every, during time.Duration
		states        []State
	}{
		"a week of texts":      {5 * time.Second, 7 * 24 * time.Hour, []State{Pending}},
		"half a year of drift": {10 * time.Minute, 180 * 24 * time.Hour, []State{Failure, Success}},
	} {
		t.Run(name, func(t *testing.T) {
			start, e := noon, entry{}
			for at := start; at.Before(start.Add(tt.during)); at = at.Add(tt.every) {
				s := applyStatus("ha", tt.states[e.Posts%len(tt.states)], fmt.Sprint(at))
				if at.Before(e.LastPosted.Add(e.minInterval(s, at))) {
					continue
				}
				if e.Posts == 0 {
					e.FirstPosted = at
				}
				e.Last, e.LastPosted, e.Posts = s, at, e.Posts+1
			}
			if e.Posts < 100 || e.Posts >= 1000 {
				t.Errorf("got %d posts, want at least 100 and fewer than 1000", e.Posts)
			}
		})
	}
}

func TestOldCommitsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := &fakePoster{}, t.TempDir()
		for _, cluster := range []string{"old", "new"} {
			if err := newSender(t, dir, b).Post(t.Context(), applyStatus(cluster, Success, "converged")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(retention + time.Hour)
		}
		known := newSender(t, dir, b).Statuses(applyStatus("new", Success, "").Commit)
		if len(known) != 1 || known[0].Context != "quorate/apply/new" {
			t.Errorf("Statuses() = %v, want only the new one", known)
		}
	})
}

func TestStatusIsPostedIfTheSenderFileIsDamaged(t *testing.T) {
	b, dir := &fakePoster{}, t.TempDir()
	s := applyStatus("ha", Success, "converged")
	if err := os.WriteFile(filepath.Join(dir, "statuses.json"), []byte(`{"last":{"com`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := newSender(t, dir, b).Post(t.Context(), s); err != nil || b.posts != 1 {
		t.Errorf("Post() = %v after %d posts, want success after 1", err, b.posts)
	}
}

func TestPendingStatusesAreListedAfterARestart(t *testing.T) {
	dir, b := t.TempDir(), &fakePoster{}
	sender := newSender(t, dir, b)
	for _, s := range []Status{applyStatus("one", Pending, "waiting"), applyStatus("two", Pending, "waiting"), applyStatus("two", Success, "done"), applyStatus("three", Failure, "no")} {
		if err := sender.Post(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
	b.err = errUnreachable
	if err := sender.Post(t.Context(), applyStatus("four", Pending, "waiting")); !errors.Is(err, errUnreachable) {
		t.Fatal(err)
	}
	for name, sender := range map[string]*Sender{"before": sender, "after": newSender(t, dir, b)} {
		if got := sender.Pending(); len(got) != 2 || got[0].Context != "quorate/apply/four" || got[1].Context != "quorate/apply/one" { // four is only queued, but will be posted and then needs a final status too
			t.Errorf("%s the restart: Pending() = %+v, want the statuses of four and one", name, got)
		}
	}
}
