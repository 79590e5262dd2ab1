package reconcile_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// rehearsing makes the sim a Kubernetes that plans can use. Its nodes have nothing that blocks a drain.
type rehearsing struct {
	*sim
	rehearsals int
}

func (r *rehearsing) DryRunDrain(_ context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	r.rehearsals++
	return make([][]kube.DrainBlocker, len(groups)), nil
}

const (
	// software is what the programs of an instance of kops take to start, from the kernel to a ready node, as
	// seen on instances of general purpose.
	software = 2 * time.Minute
	// betweenPasses is what the service waits after a reconcile that waits: five seconds and up to a tenth.
	betweenPasses = 5250 * time.Millisecond
	// describing is what the describing calls of a reconcile take, side by side.
	describing = time.Second
	// observing is what one check of etcd takes: its two rounds are a second apart.
	observing = time.Second
)

// A waiter reconciles a scenario as quorate run and quorate apply do: at their intervals, and each time from the last result.
type waiter struct {
	*scenario
	kubernetes *rehearsing
	// sent counts the requests of the last reconcile.
	sent map[string]int
}

func newWaiter(t testing.TB, manifest string) *waiter {
	t.Helper()
	n := newScenario(t, manifest)
	n.sim.software, n.life.last = software, &reconcile.Result{}
	return &waiter{scenario: n, kubernetes: &rehearsing{sim: n.sim}}
}

// next runs one reconcile, and lets the time pass until the one after it.
func (w *waiter) next() {
	w.Helper()
	before, observed := w.life.calls.ByOperation(), w.sim.observed
	w.last = w.life.run(w.TB, world{Etcd: w.sim, nodes: w.kubernetes}, w.want, w.commit, repository{unapproved: w.unapproved})
	if w.last.Err != nil || w.last.Report.State() == apply.Failed {
		w.Fatal(w.last.Status.SyncReason().String())
	}
	w.sent = w.life.calls.ByOperation()
	for operation := range w.sent {
		w.sent[operation] -= before[operation]
	}
	if repins := w.sent["UpdateAutoScalingGroup"] > 0; (repins || w.well()) && w.sent["DescribeVpcs"] == 0 {
		w.Errorf("a repin or a success rests on cached responses: %v", w.sent)
	}
	advance(describing + time.Duration(w.sim.observed-observed)*observing + schedule.Backoff(betweenPasses, w.last.Memo.UnchangedCount()))
}

func (w *waiter) until(what string, so func() bool) {
	w.Helper()
	for end := time.Now().Add(time.Hour); ; {
		if w.next(); so() {
			return
		}
		if time.Now().After(end) {
			w.Fatalf("%s: not within an hour; it waits for: %s", what, w.last.Status.SyncReason().String())
		}
	}
}

// polls reports that the last reconcile did not even look at all instances.
func (w *waiter) polls() bool { return w.last.Cached && w.sent["DescribeInstances"] == 0 }

// rollAll replaces all instances. It returns the AWS calls per simulated minute, without those for the lease, and the minutes.
func (w *waiter) rollAll(manifest string) (callsPerMinute, minutes float64) {
	w.Helper()
	w.commits(manifest, "large")
	calls, began := w.life.calls.Total(), time.Now()
	w.until("the rollout ends", w.well)
	minutes = time.Since(began).Minutes()
	return float64(w.life.calls.Total()-calls) / minutes, minutes
}

// rolloutCallBudget is a tenth above the 1,800 calls that were measured, without those for the lease. The count varies by a
// percent, with the order in which instances that launch together get their IDs.
const rolloutCallBudget = 2000

func TestARolloutStaysWithinItsBudgetOfCalls(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		w := newWaiter(t, sixWorkers)
		const preflightCall = "DescribeInstanceTypeOfferings"
		before := w.life.calls.ByOperation()
		if perMinute, minutes := w.rollAll(wholeSix); perMinute*minutes > rolloutCallBudget {
			t.Errorf("%.0f calls in %.0f minutes, want at most %d", perMinute*minutes, minutes, rolloutCallBudget)
		}
		if got := w.life.calls.ByOperation()["DescribeVpcs"] - before["DescribeVpcs"]; got > 8 {
			t.Errorf("all resources were read %d times; docs/development/performance.md says eight", got)
		}
		if got := w.life.calls.ByOperation()[preflightCall] - before[preflightCall]; got != 1 {
			t.Errorf("%d calls of %s, want the one of one preflight", got, preflightCall)
		}
		if got := w.kubernetes.rehearsals; got != 1 {
			t.Errorf("%d rehearsals, want 1", got)
		}
		w.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2 2 2 2]")
		w.wantQuorum()
	})
}

func TestARolloutThatPollsNoticesWhatMatters(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		w := newWaiter(t, sixWorkers)
		store, err := access.New(w.life.access(&w.life.world)).ClusterStore(t.Context(), w.want)
		w.must(err)
		w.commits(surgeOfTwo, "large")

		w.until("it polls", w.polls)
		_, err = store.SetPause(t.Context(), state.Request{Reason: "incident", By: "ada"})
		w.must(err)
		if w.next(); w.last.Hold.Code != condition.Paused {
			t.Errorf("after a pause: %s", w.last.Status.SyncReason().String())
		}
		_, err = store.Resume(t.Context(), state.Request{By: "ada"})
		w.must(err)

		w.until("it polls", w.polls)
		w.unapproved = true
		if w.next(); !w.last.Status.Reconcile.Gated || w.last.Mode != reconcile.FinishInFlight {
			t.Errorf("after the rules blocked the plan: %s, %s", w.last.Mode, w.last.Status.SyncReason().String())
		}
		w.unapproved = false

		w.until("it polls", w.polls)
		w.commit = "another"
		if w.next(); w.last.Cached {
			t.Error("a new commit was planned from cached responses")
		}

		w.until("it polls", w.polls)
		w.terminate(w.instanceOf(masterIn("b")))
		if w.next(); w.last.Report.Status.Ready() {
			t.Errorf("after a control-plane node was lost: %s", w.last.Status.SyncReason().String())
		}

		// What polls do not see is put right before the success.
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: workers}
		w.until("it polls for the last workers", func() bool { return w.polls() && len(w.last.Planned.Plan.Change(group).Old) <= 2 })
		w.setQueue("MessageRetentionPeriod", "60")
		corrected := w.life.calls.ByOperation()["SetQueueAttributes"]
		w.until("the rollout ends", w.well)
		if w.life.calls.ByOperation()["SetQueueAttributes"] == corrected {
			t.Error("the rollout succeeded with a queue that has drifted")
		}
		w.wantQuorum()
	})
}

func TestARolloutThatPollsRollsBackInTime(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		w := newWaiter(t, small)
		w.sim.region.SetBoots(notVersion(2))
		w.commits(newer, "newer")
		w.until("the first node is terminated", func() bool { return w.sent["TerminateInstanceInAutoScalingGroup"] > 0 })
		began := time.Now()
		w.until("the rollout halts", func() bool { return w.last.Report.Halted })
		if took := time.Since(began); took > 17*time.Minute {
			t.Errorf("it halted after %s; the limit is 15 minutes from the launch", took)
		}
		w.until("the zone has recovered", w.stopped)
		w.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		w.wantQuorum()
	})
}
