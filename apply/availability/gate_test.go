package availability

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A world is what a gate observes.
type world struct {
	Observation
	err, pause   error
	observations int
}

// newWorld returns a group of two with a surge of one, so that one worker may leave.
func newWorld() (*world, *Gate) {
	w := &world{Observation: Observation{
		Groups:  groups{nodes: sized(2)},
		Workers: workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes)},
	}}
	return w, &Gate{Observe: w.observe, CheckPause: func(context.Context) error { return w.pause }}
}

func (w *world) observe(context.Context, topology.Ref) (Observation, error) {
	w.observations++

	now := w.Observation
	now.Workers = maps.Clone(now.Workers)
	return now, w.err
}

// redeem asks for a permit as a disruptive AWS call does, and returns when it expires.
func redeem(ctx context.Context) (time.Time, error) {
	permit, _ := awscall.PermitFrom(ctx)
	return permit.Redeem(ctx, "TerminateInstances")
}

func checkAdmit(t *testing.T, gate *Gate, group topology.Ref, ids, want []string, wantWait condition.MessageID) {
	t.Helper()

	admitted, wait, err := gate.Admit(t.Context(), group, ids)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(admitted, want) {
		t.Errorf("Admit(%q) admitted %q, want %q", ids, admitted, want)
	}
	if wait.MessageID != wantWait {
		t.Errorf("Admit(%q) waits for %q (%s), want %q", ids, wait.MessageID, wait, wantWait)
	}
}

func TestTheGateAdmitsAsManyAsMayLeaveTogether(t *testing.T) {
	w, gate := newWorld()
	w.Workers["broken"] = Worker{Group: nodes}

	checkAdmit(t, gate, nodes, []string{"a", "b", "broken"}, []string{"a", "broken"}, condition.NodesNeeded)
}

func TestAnAdmittedWorkerCountsAsGoneBeforeItsCordonShows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, gate := newWorld()

		checkAdmit(t, gate, nodes, []string{"a"}, []string{"a"}, "")
		checkAdmit(t, gate, nodes, []string{"b"}, nil, condition.NodesNeeded)

		time.Sleep(awscall.PermitTTL)
		checkAdmit(t, gate, nodes, []string{"b"}, nil, condition.NodesNeeded)
	})
}

func TestTwoGroupsDoNotCountOnTheSameTarget(t *testing.T) {
	w, gate := newWorld()
	w.Groups = groups{nodes: sized(1, shop).withMaxUnavailable(1), batch: sized(1, shop).withMaxUnavailable(1)}
	w.Workers = workers{"a": ready(nodes), "x": ready(batch)}
	w.Balancers = attached(targets{"a": healthy, "x": healthy}, nodes, batch)

	checkAdmit(t, gate, nodes, []string{"a"}, []string{"a"}, "")
	checkAdmit(t, gate, batch, []string{"x"}, nil, condition.TargetsNeeded)

	if w.observations != 2 {
		t.Errorf("the gate observed %d times, want once for each group", w.observations)
	}
}

func TestAPermitComesFromAFreshObservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, gate := newWorld()
		ctx := gate.WithPermits(t.Context(), disruption.Finish, nodes, "a")
		observedAt := time.Now()
		if _, err := redeem(ctx); err != nil {
			t.Fatal(err)
		}

		// An observation is used again, but that does not make its permits last longer.
		time.Sleep(awscall.PermitTTL / 2)
		expires, err := redeem(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if w.observations != 1 {
			t.Errorf("the gate observed %d times, want once", w.observations)
		}
		if want := observedAt.Add(awscall.PermitTTL); !expires.Equal(want) {
			t.Errorf("the permit expires at %v, want %v", expires, want)
		}

		w.Workers["new"] = Worker{Group: nodes}
		time.Sleep(time.Millisecond)
		if _, err := redeem(ctx); !condition.WaitReason(err).Is(condition.NodesNeeded) {
			t.Errorf("after the surge has failed, the permit's error is %v, want a wait for nodes", err)
		}
	})
}

func TestWhenTheGateIssuesAPermit(t *testing.T) {
	paused := condition.Wait(condition.Condition{MessageID: condition.Paused})

	for _, tc := range []struct {
		name              string
		workers           []string
		phase             disruption.Phase
		observeErr, pause error
		wantPermit        bool
	}{
		{name: "a worker that may leave gets one", workers: []string{"a"}, wantPermit: true},
		{name: "workers that must stay get none", workers: []string{"a", "b"}},
		{name: "they get none to finish either", workers: []string{"a", "b"}, phase: disruption.Finish},
		{name: "there is none without an observation", workers: []string{"a"}, phase: disruption.Finish, observeErr: errors.New("throttled")},
		{name: "a pause stops a start", workers: []string{"a"}, pause: paused},
		{name: "a pause lets a removal finish", workers: []string{"a"}, phase: disruption.Finish, pause: paused, wantPermit: true},
		{name: "a call that takes no worker out needs no observation", observeErr: errors.New("throttled"), wantPermit: true},
		{name: "a pause stops that too", pause: paused},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w, gate := newWorld()
			w.err, w.pause = tc.observeErr, tc.pause

			_, err := redeem(gate.WithPermits(t.Context(), tc.phase, nodes, tc.workers...))

			if (err == nil) != tc.wantPermit {
				t.Errorf("the permit's error is %v, want a permit: %t", err, tc.wantPermit)
			}
		})
	}
}

func TestTheGateAdmitsNobodyWithoutAnObservation(t *testing.T) {
	w, gate := newWorld()
	w.err = errors.New("throttled")

	admitted, _, err := gate.Admit(t.Context(), nodes, []string{"a"})

	if !errors.Is(err, w.err) {
		t.Errorf("Admit() returned the error %v, want %v", err, w.err)
	}
	if len(admitted) > 0 {
		t.Errorf("Admit() admitted %q", admitted)
	}
}

func TestAPermitIsAsOldAsTheFirstReadOfItsObservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, gate := newWorld()
		gate.Observe = func(ctx context.Context, group topology.Ref) (Observation, error) {
			defer time.Sleep(2 * time.Second)
			return w.observe(ctx, group)
		}
		want := time.Now().Add(awscall.PermitTTL)

		expires, err := redeem(gate.WithPermits(t.Context(), disruption.Start, nodes, "a"))
		if err != nil {
			t.Fatal(err)
		}
		if !expires.Equal(want) {
			t.Errorf("the permit expires %s too late", expires.Sub(want))
		}
	})
}
