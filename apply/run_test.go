package apply

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

// reconcileUntil reconciles until done returns true. It fails the test after one simulated day.
func (w *world) reconcileUntil(t *testing.T, version string, done func() bool) {
	t.Helper()
	var last error
	for range 24 * 60 {
		if done() {
			return
		}
		last = w.reconcile(version)
	}
	t.Fatalf("condition not met after a day; last reconcile: %v\n%s", last, w)
}

// convergedTo returns a function that reports whether all nodes are ready and run the version, with no rollout or repair tags
// left.
func (w *world) convergedTo(version string) func() bool {
	return func() bool {
		return w.ready() && !slices.ContainsFunc(zoneLetters, func(l string) bool { return w.zones[l].version != version || len(w.zones[l].marks) > 0 })
	}
}

func (w *world) String() string {
	var text strings.Builder
	for _, l := range zoneLetters {
		fmt.Fprintf(&text, "%s: %+v up %t\n", l, *w.zones[l], w.isUp(l))
	}
	return text.String()
}

func (w *world) wantNoViolations(t *testing.T) {
	t.Helper()
	if len(w.violations) > 0 {
		t.Errorf("invariants were violated:\n%s\n%s", strings.Join(w.violations, "\n"), w)
	}
}

func TestRolloutReplacesOneNodeAtATime(t *testing.T) {
	w := newWorld(t)
	w.reconcileUntil(t, "2", w.convergedTo("2"))
	w.wantNoViolations(t)
	if len(w.terminated) != len(zoneLetters) {
		t.Errorf("terminated %v, want one instance in each zone", w.terminated)
	}
}

// After a kill, the next process knows only the state in AWS, etcd and Kubernetes.
func TestRolloutCompletesAfterACrashAtAnyChange(t *testing.T) {
	killed := true
	for changes := 1; killed; changes++ {
		w := newWorld(t)
		w.changesLeft, killed = changes, false
		w.reconcileUntil(t, "2", func() bool {
			if w.changesLeft == 0 {
				w.changesLeft, killed = -1, true
			}
			return w.convergedTo("2")()
		})
		w.wantNoViolations(t)
		if len(w.terminated) != len(zoneLetters) {
			t.Errorf("killed after %d changes: terminated %v, want one instance in each zone", changes, w.terminated)
		}
	}
}

func TestRevertReturnsTheNodeToService(t *testing.T) {
	w := newWorld(t)
	w.reconcileUntil(t, "2", func() bool { w.changesLeft = 7; return w.zones["a"].deregistered })
	w.changesLeft = -1
	w.reconcileUntil(t, "1", func() bool { return w.ready() })
	if len(w.terminated) > 0 || w.isCordoned("a") {
		t.Errorf("terminated %v, want none, and zone a uncordoned\n%s", w.terminated, w)
	}
}

func TestOnlyTheBrokenNodeIsTerminatedAndOnlyOnce(t *testing.T) {
	w := newWorld(t)
	w.zones["b"].dead = true
	died := w.now
	w.reconcileUntil(t, "1", func() bool { return len(w.terminated) > 0 })
	if after := w.now.Sub(died); after < topology.DefaultReadyWithin {
		t.Errorf("terminated after %s, want at least DefaultReadyWithin", after)
	}
	w.reconcileUntil(t, "1", w.convergedTo("1"))
	w.wantNoViolations(t)
	if !slices.Equal(w.terminated, []string{"i-2b"}) {
		t.Errorf("terminated %v, want only i-2b", w.terminated)
	}
}

func TestBrokenTemplateHaltsTheRolloutAndIsRolledBack(t *testing.T) {
	w := newWorld(t)
	w.goodVersions["2"] = false
	for range 120 {
		_ = w.reconcile("2") // the only errors are waits
	}
	w.wantNoViolations(t)
	if !w.ready() || w.zones["a"].version != "1" || w.zones["b"].id != "i-2b" || w.zones["c"].id != "i-3c" {
		t.Errorf("want zone a rolled back to version 1, and zones b and c unchanged:\n%s", w)
	}
	err := w.reconcile("2")
	if err == nil || !strings.Contains(err.Error(), "halted") {
		t.Errorf("reconcile returned %v, want it to report the halt", err)
	}
}

func TestPausedRolloutFinishesTheNodeInProgress(t *testing.T) {
	pause := func(r *run) { r.Paused = condition.Of(condition.Paused, "why", "freeze") }
	w := newWorld(t)
	for range 30 {
		if err := w.reconcile("2", pause); err == nil || !strings.Contains(err.Error(), "freeze") {
			t.Fatalf("reconcile returned %v, want it to report the pause", err)
		}
	}
	if len(w.terminated) > 0 {
		t.Fatalf("terminated %v during the pause, want none", w.terminated)
	}
	w.reconcileUntil(t, "2", func() bool { return w.zones["a"].marks[topology.TagRolledFrom] != "" })
	for range 60 {
		_ = w.reconcile("2", pause)
	}
	w.wantNoViolations(t)
	if !w.ready() || !slices.Equal(w.terminated, []string{"i-1a"}) {
		t.Errorf("terminated %v, want only i-1a, and a ready control plane\n%s", w.terminated, w)
	}
}

// This test runs rollouts in which instances fail one at a time and processes are killed, both at random.
func TestQuorumIsKeptUnderRandomFailuresAndCrashes(t *testing.T) {
	for seed := range testsize.Choose[uint64](20, 150) {
		rng := rand.New(rand.NewPCG(seed, 2))
		w := newWorld(t)
		w.reconcileUntil(t, "2", func() bool {
			w.changesLeft = rng.IntN(15) - 1
			if w.ready() && rng.IntN(25) == 0 && len(w.terminated) < 6 {
				w.zones[zoneLetters[rng.IntN(3)]].dead = true
			}
			return w.convergedTo("2")()
		})
		w.wantNoViolations(t)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func TestAFailedSnapshotIsTriedAgainLater(t *testing.T) {
	begun := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	failed := actual.Snapshots{{ID: "snap-1", Etcd: "main", Time: begun, State: actual.SnapshotFailed, Message: "no key"}}
	if s := health.AssessControlPlane(actual.ControlPlane{At: begun}, nil).BackupOf(failed, "main", topology.Ref{}); s.Fresh || s.Pending != "" || s.NoSourceReason == "" {
		t.Errorf("summary of a failed snapshot = %+v, want only a NoSourceReason", s)
	}
	if s := health.AssessControlPlane(actual.ControlPlane{At: begun.Add(5 * time.Minute)}, nil).BackupOf(failed, "main", topology.Ref{}); s.NoSourceReason != "" {
		t.Errorf("NoSourceReason = %q after the retry delay, want it empty", s.NoSourceReason)
	}
}

func TestReplacementFailsIfQuorumCannotBeKept(t *testing.T) {
	s := newScenario(t, "2")
	s.etcd = func(r *etcdstatus.Report) { r.Members = r.Members[:2] }
	err := s.runMinutes(3)
	if refused, is := errors.AsType[*condition.FailureError](err); !is || !refused.Reason.Is(condition.QuorumWouldBeLost) {
		t.Errorf("got %T: %v, want a FailureError with QuorumWouldBeLost", err, err)
	}
}
