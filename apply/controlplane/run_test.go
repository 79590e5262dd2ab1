package controlplane

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// until reconciles until something is so, and at most for a day.
func (w *world) until(t *testing.T, version string, so func() bool) {
	t.Helper()
	var last error
	for range 24 * 60 {
		if so() {
			return
		}
		last = w.reconcile(version)
	}
	t.Fatalf("it does not come to that: %v\n%s", last, w)
}

// all reports that the whole control plane is ready and of that version, and that nothing is left of any roll or repair.
func (w *world) all(version string) func() bool {
	return func() bool {
		return w.ready() && !slices.ContainsFunc(letters, func(l string) bool { return w.sites[l].version != version || len(w.sites[l].marks) > 0 })
	}
}

func (w *world) String() string {
	var text strings.Builder
	for _, l := range letters {
		fmt.Fprintf(&text, "%s: %+v up %t\n", l, *w.sites[l], w.up(l))
	}
	return text.String()
}

func (w *world) keptItsPromises(t *testing.T) {
	t.Helper()
	if len(w.broken) > 0 {
		t.Errorf("promises were broken:\n%s\n%s", strings.Join(w.broken, "\n"), w)
	}
}

func TestARollReplacesOneNodeAfterTheOther(t *testing.T) {
	w := newWorld(t)
	w.until(t, "2", w.all("2"))
	w.keptItsPromises(t)
	if len(w.ended) != len(letters) {
		t.Errorf("ended: %v", w.ended)
	}
}

// A process that is killed is followed by one that knows only what stands in AWS, etcd and Kubernetes.
func TestARollEndsTheSameWhereverItsProcessIsKilled(t *testing.T) {
	killed := true
	for changes := 1; killed; changes++ {
		w := newWorld(t)
		w.left, killed = changes, false
		w.until(t, "2", func() bool {
			if w.left == 0 {
				w.left, killed = -1, true
			}
			return w.all("2")()
		})
		w.keptItsPromises(t)
		if len(w.ended) != len(letters) {
			t.Errorf("killed after %d changes: ended %v", changes, w.ended)
		}
	}
}

func TestACommitThatIsTakenBackPutsTheNodeBack(t *testing.T) {
	w := newWorld(t)
	w.until(t, "2", func() bool { w.left = 7; return w.sites["a"].out })
	w.left = -1
	w.until(t, "1", func() bool { return w.ready() })
	if len(w.ended) > 0 || w.sites["a"].drained {
		t.Errorf("ended %v\n%s", w.ended, w)
	}
}

func TestABrokenNodeIsEndedOnceAndTheOthersStay(t *testing.T) {
	w := newWorld(t)
	w.sites["b"].dead = true
	died := w.now
	w.until(t, "1", func() bool { return len(w.ended) > 0 })
	if after := w.now.Sub(died); after < topology.DefaultReadyWithin {
		t.Errorf("it was given %s", after)
	}
	w.until(t, "1", w.all("1"))
	w.keptItsPromises(t)
	if !slices.Equal(w.ended, []string{"i-2b"}) {
		t.Errorf("ended: %v", w.ended)
	}
}

func TestATemplateThatDoesNotWorkHaltsTheRollAndIsTakenBack(t *testing.T) {
	w := newWorld(t)
	w.works["2"] = false
	for range 120 {
		_ = w.reconcile("2") // which only ever waits
	}
	w.keptItsPromises(t)
	if !w.ready() || w.sites["a"].version != "1" || w.sites["b"].id != "i-2b" || w.sites["c"].id != "i-3c" {
		t.Errorf("the first one is to run the former version again, and the others as before:\n%s", w)
	}
	err := w.reconcile("2")
	if err == nil || !strings.Contains(err.Error(), "halted") {
		t.Errorf("it says %v", err)
	}
}

func TestAPauseLetsARollFinishTheNodeThatItBegan(t *testing.T) {
	pause := func(r *Run) { r.Paused = condition.Of(condition.Paused, "why", "freeze") }
	w := newWorld(t)
	for range 30 {
		if err := w.reconcile("2", pause); err == nil || !strings.Contains(err.Error(), "freeze") {
			t.Fatalf("it says %v", err)
		}
	}
	if len(w.ended) > 0 {
		t.Fatalf("it began: %v", w.ended)
	}
	w.until(t, "2", func() bool { return w.sites["a"].marks[topology.TagRolledFrom] != "" })
	for range 60 {
		_ = w.reconcile("2", pause)
	}
	w.keptItsPromises(t)
	if !w.ready() || !slices.Equal(w.ended, []string{"i-1a"}) {
		t.Errorf("ended %v\n%s", w.ended, w)
	}
}

func TestAnAnswerThatTimeDoesNotChangeIsARefusal(t *testing.T) {
	s := plane("1a", "1b")
	s.deriveReadiness()
	r := &Run{Observer: Observer{Now: func() time.Time { return noon }}}
	_, err := r.Replace(t.Context(), s, s.Nodes[0].wanted)
	if refused, is := err.(*condition.FailureError); !is || refused.Reason.Code != condition.QuorumWouldBeLost { //nolint:errorlint // nothing wraps it
		t.Errorf("%T: %v", err, err)
	}
}

// TestWhateverBreaksQuorumStands plays rolls in which one instance after the other dies, and processes are killed.
func TestWhateverBreaksQuorumStands(t *testing.T) {
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 2))
		w := newWorld(t)
		w.until(t, "2", func() bool {
			w.left = rng.IntN(15) - 1
			if w.ready() && rng.IntN(25) == 0 && len(w.ended) < 6 {
				w.sites[letters[rng.IntN(3)]].dead = true
			}
			return w.all("2")()
		})
		w.keptItsPromises(t)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}
