package state_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

var errDown = errors.New("S3 is down")

// flakyBucket fails all writes while down is set. If loseResponse is set, it applies the next write but returns an error.
type flakyBucket struct {
	statetest.Bucket
	down, loseResponse atomic.Bool
}

func (f *flakyBucket) Put(ctx context.Context, key string, data []byte, etag string) (string, error) {
	if f.down.Load() {
		return "", errDown
	}
	etag, err := f.Bucket.Put(ctx, key, data, etag)
	if err == nil && f.loseResponse.Swap(false) {
		return "", fs.ErrExist // the error that the SDK's retry would get
	}
	return etag, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	bucket := &statetest.Bucket{}
	store := state.New(bucket, "a/")
	set := func(key string, meanwhile func()) error {
		return state.Update(t.Context(), store, "x.json", func(m *map[string]bool) error {
			meanwhile()
			if *m == nil {
				*m = map[string]bool{}
			}
			(*m)[key] = true
			return nil
		})
	}
	must(t, set("first", sync.OnceFunc(func() { must(t, set("second", func() {})) })))
	got, found, err := state.Get[map[string]bool](t.Context(), store, "x.json")
	if !found || err != nil || len(got) != 2 {
		t.Errorf("got %v, found %v, error %v; want both keys", got, found, err)
	}
	before := bucket.Requests()
	must(t, set("first", func() {}))
	if n := bucket.Requests() - before; n != 1 {
		t.Errorf("an update without a change made %d requests, want 1", n)
	}
	key := ""
	if err := set("never", func() { key += "x"; must(t, set(key, func() {})) }); !errors.Is(err, fs.ErrExist) {
		t.Errorf("an update that always conflicts returned %v, want fs.ErrExist", err)
	}
}

func TestDamagedPauseIsAnError(t *testing.T) {
	bucket := &statetest.Bucket{}
	bucket.Put(t.Context(), "a/pause.json", []byte(`{"pause":`), "")
	if _, err := state.New(bucket, "a/").Pause(t.Context()); err == nil || !strings.Contains(err.Error(), ".quorate/a/pause.json") {
		t.Errorf("error = %v, want one that names pause.json", err)
	}
}

func TestPauseAndResumeLeaveOneEventEach(t *testing.T) {
	ctx, bucket := t.Context(), &flakyBucket{}
	store := state.New(bucket, "a/")
	if ended, err := store.Resume(ctx, state.Request{By: "bob"}); ended != nil || err != nil {
		t.Fatalf("Resume without a pause = %v, %v; want nil and no error", ended, err)
	}
	for _, repeated := range []bool{false, true} {
		bucket.loseResponse.Store(true)
		if previous, err := store.SetPause(ctx, state.Request{Reason: "incident", By: "ann"}); (previous != nil) != repeated || err != nil {
			t.Fatalf("SetPause = %v, %v; want a previous pause only on the second call, and no error", previous, err)
		}
	}
	paused, err := store.PauseState(ctx)
	must(t, err)
	if ended, err := store.Resume(ctx, state.Request{By: "bob"}); err != nil || ended.String() != "incident (by ann)" {
		t.Fatalf("Resume = %v, %v; want ann's pause", ended, err)
	}
	must(t, store.MarkAudited(ctx, paused.Unaudited))
	got, err := store.PauseState(ctx)
	if err != nil || len(paused.Unaudited) != 1 || got.Pause != nil || len(got.Unaudited) != 1 || got.Unaudited[0].Action != "resume" {
		t.Errorf("state while paused = %+v, after the resume = %+v, error = %v; want one unaudited event in each", paused, got, err)
	}
}

// startTerm starts a leader's session, and opens a document in it.
func startTerm(t *testing.T, notes kopsstore.Notes, dir, term string) (*state.Session, *state.Document) {
	t.Helper()
	session := state.NewSession(t.Context(), state.SessionConfig{
		CacheDir: dir, Store: state.New(notes, "s/"), Term: term, Log: slog.New(slog.DiscardHandler),
		Deadline: func() time.Time { return time.Now().Add(time.Hour) },
	})
	t.Cleanup(session.Close)
	d, err := session.Open("repo/doc.json")
	must(t, err)
	return session, d
}

func expectContent(t *testing.T, d *state.Document, want string) {
	t.Helper()
	var got string
	state.Load(d, &got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestDeposedLeaderCannotWrite(t *testing.T) {
	for _, saved := range []string{"", "before"} {
		bucket := &statetest.Bucket{}
		_, old := startTerm(t, bucket, t.TempDir(), "1")
		if saved != "" {
			must(t, errors.Join(old.Save(saved), old.Flush()))
		}
		startTerm(t, bucket, t.TempDir(), "2") // the new leader writes nothing
		must(t, old.Save("late"))
		if err := old.Flush(); !errors.Is(err, state.ErrDeposed) {
			t.Errorf("the deposed leader's write returned %v, want ErrDeposed", err)
		}
		_, next := startTerm(t, bucket, t.TempDir(), "3")
		expectContent(t, next, saved)
	}
}

func TestFailedUploadIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := &flakyBucket{}
		session, d := startTerm(t, bucket, t.TempDir(), "1")
		bucket.down.Store(true)
		must(t, d.Save("kept"))
		time.Sleep(time.Minute)
		if err := session.Err(); !errors.Is(err, errDown) {
			t.Errorf("session error = %v, want errDown", err)
		}
		bucket.loseResponse.Store(true)
		bucket.down.Store(false)
		time.Sleep(time.Minute)
		must(t, session.Err())
		_, next := startTerm(t, bucket, t.TempDir(), "2")
		expectContent(t, next, "kept")
	})
}

func TestCacheIsUsedOnlyIfNoOtherLeaderIntervened(t *testing.T) {
	for between, want := range map[bool]string{false: "not uploaded", true: "uploaded"} {
		bucket, dir := &flakyBucket{}, t.TempDir()
		_, d := startTerm(t, bucket, dir, "1")
		must(t, errors.Join(d.Save("uploaded"), d.Flush()))
		bucket.down.Store(true)
		must(t, d.Save("not uploaded"))
		if between {
			startTerm(t, &bucket.Bucket, t.TempDir(), "2")
		}
		_, next := startTerm(t, &bucket.Bucket, dir, "3")
		expectContent(t, next, want)
	}
}

func TestDamagedCacheIsIgnored(t *testing.T) {
	for name, damage := range map[string]func(file string){
		"deleted":   func(file string) { os.RemoveAll(filepath.Dir(file)) },
		"truncated": func(file string) { os.Truncate(file, 9) },
		"edited": func(file string) {
			data, _ := os.ReadFile(file)
			os.WriteFile(file, []byte(strings.Replace(string(data), "kept", "lost", 1)), 0o600)
		},
		"a directory": func(file string) { os.Remove(file); os.MkdirAll(filepath.Join(file, "x"), 0o700) },
		"a file":      func(file string) { os.RemoveAll(filepath.Dir(file)); os.WriteFile(filepath.Dir(file), nil, 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			bucket, dir := &statetest.Bucket{}, t.TempDir()
			_, d := startTerm(t, bucket, dir, "1")
			must(t, errors.Join(d.Save("kept"), d.Flush()))
			file := filepath.Join(dir, "repo", "doc.json")
			damage(file)
			_, next := startTerm(t, bucket, dir, "2")
			expectContent(t, next, "kept")
			expectContent(t, statetest.Document(t, file), "kept")
		})
	}
}

func TestALargeDocumentIsEncodedOnceForManyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "large.json")
		doc, value, encoded := statetest.Document(t, file), strings.Repeat("x", 100_000), 0
		must(t, doc.Save(value))
		var mu sync.Mutex
		for name, wait := range map[string]func(){"a flush": func() { must(t, doc.Flush()) }, "a second": func() { time.Sleep(time.Second) }} {
			mu.Lock()
			encoded = 0
			for range 100 {
				value += "y"
				must(t, doc.SaveBatched(&mu, func() any { encoded++; return value }))
			}
			mu.Unlock()
			wait()
			var saved string
			state.Load(statetest.Document(t, file), &saved)
			mu.Lock()
			if saved != value || encoded != 1 {
				t.Errorf("after %s: saved %d of %d bytes and encoded %d times, want all bytes and one encoding", name, len(saved), len(value), encoded)
			}
			mu.Unlock()
		}
	})
}

func TestNewerDocumentIsNeitherReadNorOverwritten(t *testing.T) {
	const newer = `{"formatVersion": 99, "term": "1", "pause": []}`
	ctx := t.Context()

	bucket := &statetest.Bucket{}
	store := state.New(bucket, "s/")
	session, opened := startTerm(t, bucket, t.TempDir(), "1")
	keys := []string{"s/pause.json", "s/repo/doc.json"}
	for _, key := range keys {
		_, err := bucket.Put(ctx, key, []byte(newer), kopsstore.AnyETag)
		must(t, err)
	}

	cacheDir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(cacheDir, "x.json"), []byte(newer), 0o600))

	errs := map[string]error{}
	_, errs["get"] = store.Pause(ctx)
	_, errs["update"] = store.SetPause(ctx, state.Request{Reason: "why"})
	errs["put"] = state.Put(ctx, store, "pause.json", state.PauseState{})
	_, errs["stamp"] = session.Open("pause.json")
	errs["upload"] = errors.Join(opened.Save("mine"), opened.Flush())
	_, errs["cache"] = statetest.Session(t, cacheDir).Open("x.json")

	for name, err := range errs {
		if !format.IsTooNew(err) {
			t.Errorf("%s: got the error %v, want StateTooNew", name, err)
		}
	}
	for _, key := range keys {
		if got, _, _ := bucket.Get(ctx, key); string(got) != newer {
			t.Errorf("%s was overwritten with %s", key, got)
		}
	}
}
