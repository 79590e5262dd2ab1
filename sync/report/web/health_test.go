package web

import (
	"cmp"
	"context"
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

func TestReadiness(t *testing.T) {
	for name, tc := range map[string]struct {
		reasons  []string
		stateDir string
		want     string
	}{
		"a replica that has just started is not ready": {want: "it is not known yet which service leads"},
		"the latest reason is shown":                   {reasons: []string{"no Git", "no AWS"}, want: "no AWS"},
		"a replica that could lead is ready":           {reasons: []string{"no Git", ""}, want: "<nil>"},
		"it stays ready in an outage":                  {reasons: []string{"", "no Git"}, want: "<nil>"},
		"a deleted cache folder is created again":      {reasons: []string{""}, stateDir: filepath.Join(t.TempDir(), "gone"), want: "<nil>"},
		"a cache folder that cannot be written to is named without its path": {
			reasons: []string{""}, stateDir: "/dev/null/state", want: "the cache folder cannot be written to: not a directory",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := NewHealth(cmp.Or(tc.stateDir, t.TempDir()))
			for _, reason := range tc.reasons {
				h.SetUnready(reason)
			}

			if err := h.Ready(); fmt.Sprint(err) != tc.want {
				t.Errorf("Ready() = %v, want %s", err, tc.want)
			}
			if left, err := os.ReadDir(h.stateDir); err == nil && len(left) > 0 {
				t.Errorf("Ready left %v in the cache folder", left)
			}
		})
	}
}

// newHealthy returns the Health of a live and ready service.
func newHealthy(t *testing.T) *Health {
	h := NewHealth(t.TempDir())
	h.SetUnready("")
	return h
}

func TestLivenessProbeNamesTheLoopThatHangs(t *testing.T) {
	h := newHealthy(t)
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

func get(t *testing.T, h http.Handler, path string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(context.WithoutCancel(t.Context()), http.MethodGet, "http://localhost"+path, nil)
	r.RemoteAddr = "127.0.0.1:4711"
	h.ServeHTTP(w, r)
	return w
}
