package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestAStandbyIsReadyIfItCouldFollow(t *testing.T) {
	fresh := NewHealth(t.TempDir(), 30*time.Second)
	follower, _ := healthy(t)
	follower.SetStandby("")
	waiting, _ := healthy(t)
	waiting.SetStandby("quorate run on a (process 1) holds the lease")
	for want, h := range map[string]*Health{
		"standby: it is not known yet which service leads": fresh, "<nil>": follower, "standby: quorate run on a (process 1) holds the lease": waiting,
	} {
		if err := h.Alive(); err != nil {
			t.Errorf("not alive: %v", err)
		}
		if err := h.Ready(); fmt.Sprint(err) != want {
			t.Errorf("ready: %v, want %s", err, want)
		}
	}
}

type clock struct{ now time.Time }

func (c *clock) after(d time.Duration) { c.now = c.now.Add(d) }

// healthy works, and has a poll of 30 s.
func healthy(t *testing.T) (*Health, *clock) {
	t.Helper()
	c := &clock{noon}
	h := NewHealth(t.TempDir(), 30*time.Second)
	h.now = func() time.Time { return c.now }
	h.SetLeading()
	h.RecordLoopIteration("")
	h.RecordPoll("", nil)
	h.RecordObservation("ha.example.com", nil)
	if err := errors.Join(h.Alive(), h.Ready()); err != nil {
		t.Fatal(err)
	}
	return h, c
}

func TestReadyMeansThatTheWorkCanBeDone(t *testing.T) {
	away := errors.New("no route to host")
	for name, c := range map[string]struct {
		happens func(h *Health, c *clock)
		ready   bool
	}{
		"one look that fails":           {func(h *Health, c *clock) { c.after(time.Minute); h.RecordPoll("", away) }, true},
		"a repository that is away":     {func(h *Health, c *clock) { c.after(3 * time.Minute); h.RecordPoll("", away) }, false},
		"one repository of two":         {func(h *Health, c *clock) { c.after(3 * time.Minute); h.RecordPoll("", away); h.RecordPoll("b", nil) }, true},
		"the only cluster out of sight": {func(h *Health, _ *clock) { h.RecordObservation("ha.example.com", away) }, false},
		"one cluster of two":            {func(h *Health, _ *clock) { h.RecordObservation("two", away) }, true},
		"the other cluster was removed": {func(h *Health, _ *clock) { h.RecordObservation("two", away); h.Forget("ha.example.com") }, false},
		"a cluster that is seen again": {func(h *Health, _ *clock) {
			h.RecordObservation("ha.example.com", away)
			h.RecordObservation("ha.example.com", nil)
		}, true},
		"a deleted state folder":          {func(h *Health, _ *clock) { h.stateDir = filepath.Join(h.stateDir, "gone") }, true},
		"an unwritable state folder":      {func(h *Health, _ *clock) { h.stateDir = "/dev/null/state" }, false},
		"nothing was read since it began": {func(h *Health, _ *clock) { clear(h.lastPoll) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			h, clock := healthy(t)
			c.happens(h, clock)
			if err := h.Ready(); (err == nil) != c.ready {
				t.Errorf("ready: %v", err)
			}
			if left, err := os.ReadDir(h.stateDir); err == nil && len(left) > 0 {
				t.Errorf("it left %v", left)
			}
		})
	}
}

func TestALoopThatHangsIsNotAlive(t *testing.T) {
	h, c := healthy(t)
	h.RecordLoopIteration("other")
	c.after(14 * time.Minute)
	h.RecordLoopIteration("other")
	if err := h.Alive(); err != nil {
		t.Errorf("a long fetch: %v", err)
	}
	c.after(2 * time.Minute)
	if err := h.Alive(); err == nil {
		t.Error("one loop of two hangs, and nobody says so")
	}
	h.RecordLoopIteration("")
	if err := h.Alive(); err != nil {
		t.Errorf("it turned again: %v", err)
	}
}

func TestALoopThatNeverBeginsIsNotAlive(t *testing.T) {
	c := &clock{noon}
	h := NewHealth(t.TempDir(), 0)
	h.now = func() time.Time { return c.now }
	h.SetLeading()
	c.after(16 * time.Minute)
	if h.Alive() == nil {
		t.Error("alive")
	}
}

func TestProbesSayNothingThatStrangersMayNotKnow(t *testing.T) {
	h, c := healthy(t)
	c.after(time.Hour)
	h.RecordPoll("", errors.New("https://user:hush@git.example.com: refused"))
	w := get(t, Handler(Config{Health: h, Board: board(t), Plans: plans(t), Metrics: http.NotFoundHandler()}), "/readyz")
	if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "hush") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func get(t *testing.T, h http.Handler, path string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(context.WithoutCancel(t.Context()), http.MethodGet, "http://localhost"+path, nil)
	r.RemoteAddr = "127.0.0.1:4711"
	h.ServeHTTP(w, r)
	return w
}
