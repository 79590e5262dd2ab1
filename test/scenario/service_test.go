package scenario

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	gosync "sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/test/framework/rig"
)

// A revision is the content of one commit.
type revision struct {
	message  string
	manifest string
	// frozen adds rules that allow no change.
	frozen bool
}

const (
	openRules   = "apiVersion: quorate.dev/v1\nkind: Rules\n"
	frozenRules = openRules + `environments:
- name: prod
  paths: [clusters/**]
  timeZone: UTC
  freezes:
  - {from: 2026-01-01, to: 2036-01-01, reason: audit}
`
)

// A repository has the manifest of one cluster.
type repository struct {
	*rig.Repository
	latest revision
}

// commit makes the revision the head of the branch, unless it already is.
func (r *repository) commit(next revision) {
	if next == r.latest {
		return
	}

	r.Files["clusters/cluster.yaml"] = next.manifest
	r.Files[rules.File] = openRules
	if next.frozen {
		r.Files[rules.File] = frozenRules
	}
	r.Commit("ada", next.message, time.Now())
	r.latest = next
}

// A steppedService is the service of quorate run, which a test lets run one reconcile at a time. The service starts no reconcile
// of a cluster before the listener of the previous one has returned, so the listener blocks until the test wants the next.
type steppedService struct {
	service *rig.Service
	// stop ends the service, and waits for it.
	stop func()
	// halts has what the service has logged about halts.
	halts haltLines

	results chan reconcile.Result
	resume  chan struct{}
	// cluster is the name of the cluster. It is set before a result is sent.
	cluster string
	// head is the commit that the service is applying. polled is signaled after it was set.
	head   atomic.Value
	polled chan struct{}
}

// stepTimeout is far longer than a poll or a reconcile may sleep.
const stepTimeout = time.Hour

// startService runs a service until the test ends. Its first reconcile begins at once.
func startService(t testing.TB, cfg sync.Config) *steppedService {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	s := &steppedService{
		results: make(chan reconcile.Result, 1),
		resume:  make(chan struct{}),
		polled:  make(chan struct{}, 1),
	}
	cfg.Log = slog.New(slog.NewTextHandler(&s.halts, &slog.HandlerOptions{Level: slog.LevelWarn}))
	cfg.Schedule.Poll = rig.Never  // each step polls
	cfg.HealthInterval = rig.Never // a probe would use up a fault that is meant for the next reconcile
	cfg.Listeners.OnPoll = func(commit string, _ error) {
		s.head.Store(commit)
		select {
		case s.polled <- struct{}{}:
		default:
		}
	}
	cfg.Listeners.OnResult = func(_ schedule.Reason, c desired.Cluster, result reconcile.Result) {
		if ctx.Err() != nil {
			return
		}
		s.cluster = c.Name
		s.results <- result
		select {
		case <-s.resume:
		case <-ctx.Done():
		}
	}
	s.service = rig.Start(ctx, t, cfg)
	s.stop = func() {
		cancel()
		s.service.Stop()
	}
	return s
}

// beginReconcile requests a check, as the button in the UI does. It lets the reconcile begin once the service has read the head.
func (s *steppedService) beginReconcile(t testing.TB, head string) {
	t.Helper()
	s.service.RequestCheck(s.cluster, "the test")
	for s.head.Load() != head {
		select {
		case <-s.polled:
		case <-time.After(stepTimeout):
			t.Fatalf("the service did not accept commit %s", head)
		}
	}
	s.resume <- struct{}{}
}

// awaitResult waits until the reconcile has ended, and its statuses and audit records are written.
func (s *steppedService) awaitResult(t testing.TB) (result reconcile.Result) {
	t.Helper()
	select {
	case result = <-s.results:
	case <-time.After(stepTimeout):
		t.Fatal("the service did not reconcile the cluster")
	}
	return result
}

// haltLines keeps the lines of a log that tell of a halt.
type haltLines struct {
	mu    gosync.Mutex
	lines []string
}

func (h *haltLines) Write(line []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, keys, isHalt := strings.Cut(string(line), `level=WARN msg="halting the rollout" `); isHalt {
		h.lines = append(h.lines, keys)
	}
	return len(line), nil
}

// wantOne fails the test unless one halt was logged, with keys that match the pattern.
func (h *haltLines) wantOne(t *testing.T, pattern string) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.lines) != 1 || !regexp.MustCompile(pattern).MatchString(h.lines[0]) {
		t.Errorf("logged halts = %q, want one that matches %s", h.lines, pattern)
	}
}
