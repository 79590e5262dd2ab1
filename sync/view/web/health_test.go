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
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
)

func TestStandbyIsReadyIfItCanTakeOver(t *testing.T) {
	fresh := NewHealth(t.TempDir(), 30*time.Second)
	follower, _ := newHealthy(t)
	follower.SetStandby("")
	waiting, _ := newHealthy(t)
	waiting.SetStandby("quorate run on a (process 1) holds the lease")
	for want, h := range map[string]*Health{
		"standby: it is not known yet which service leads": fresh, "<nil>": follower, "standby: quorate run on a (process 1) holds the lease": waiting,
	} {
		if err := h.Alive(); err != nil {
			t.Errorf("Alive() = %v, want nil", err)
		}
		if err := h.Ready(); fmt.Sprint(err) != want {
			t.Errorf("Ready() = %v, want %s", err, want)
		}
	}
}

type clock struct{ now time.Time }

func (c *clock) advance(d time.Duration) { c.now = c.now.Add(d) }

// newHealthy returns the Health of a live and ready leader that polls every 30 s, and its clock.
func newHealthy(t *testing.T) (*Health, *clock) {
	t.Helper()
	c := &clock{noon}
	h := NewHealth(t.TempDir(), 30*time.Second)
	h.now = func() time.Time { return c.now }
	h.SetLeading()
	h.RecordPoll(nil)
	h.RecordObservation("ha.example.com", nil)
	if err := errors.Join(h.Alive(), h.Ready()); err != nil {
		t.Fatal(err)
	}
	return h, c
}

func TestReadinessDependsOnGitAWSAndTheStateDirectory(t *testing.T) {
	errUnreachable := errors.New("no route to host")
	for name, c := range map[string]struct {
		setup func(h *Health, c *clock)
		ready bool
	}{
		"one look that fails":           {func(h *Health, c *clock) { c.advance(time.Minute); h.RecordPoll(errUnreachable) }, true},
		"a repository that is away":     {func(h *Health, c *clock) { c.advance(3 * time.Minute); h.RecordPoll(errUnreachable) }, false},
		"the only cluster out of sight": {func(h *Health, _ *clock) { h.RecordObservation("ha.example.com", errUnreachable) }, false},
		"one cluster of two":            {func(h *Health, _ *clock) { h.RecordObservation("two", errUnreachable) }, true},
		"the other cluster was removed": {func(h *Health, _ *clock) { h.RecordObservation("two", errUnreachable); h.Forget("ha.example.com") }, false},
		"a cluster that is seen again": {func(h *Health, _ *clock) {
			h.RecordObservation("ha.example.com", errUnreachable)
			h.RecordObservation("ha.example.com", nil)
		}, true},
		"a deleted state folder":          {func(h *Health, _ *clock) { h.stateDir = filepath.Join(h.stateDir, "gone") }, true},
		"an unwritable state folder":      {func(h *Health, _ *clock) { h.stateDir = "/dev/null/state" }, false},
		"nothing was read since it began": {func(h *Health, _ *clock) { h.lastPoll = time.Time{} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			h, clock := newHealthy(t)
			c.setup(h, clock)
			if err := h.Ready(); (err == nil) != c.ready {
				t.Errorf("Ready() = %v, want the opposite readiness", err)
			}
			if left, err := os.ReadDir(h.stateDir); err == nil && len(left) > 0 {
				t.Errorf("Ready left %v in the state directory", left)
			}
		})
	}
}

func TestLivenessProbeNamesTheLoopThatHangs(t *testing.T) {
	h, _ := newHealthy(t)
	handler := Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler()})
	synctest.Test(t, func(t *testing.T) {
		_, task := watchdog.Begin(watchdog.NewContext(t.Context(), &h.Watchdog), "poll")
		time.Sleep(watchdog.Timeout + time.Second)
		if w := get(t, handler, "/healthz"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "poll") {
			t.Errorf("got status %d and body %s, want 503 and the name of the loop", w.Code, w.Body)
		}

		task.End()
		if w := get(t, handler, "/healthz"); w.Code != http.StatusOK {
			t.Errorf("after the loop resumed: got status %d, want 200", w.Code)
		}
	})
}

func TestProbesDoNotLeakSecrets(t *testing.T) {
	h, c := newHealthy(t)
	c.advance(time.Hour)
	h.RecordPoll(errors.New("https://user:hush@git.example.com: refused"))
	w := get(t, Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler()}), "/readyz")
	if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "hush") {
		t.Errorf("got status %d and body %s, want 503 without the password", w.Code, w.Body)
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
