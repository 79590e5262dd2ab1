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

// dryRunKubernetes adds dry runs of drains to the sim, so that the planner can use it. The dry runs find no blockers.
type dryRunKubernetes struct {
	*sim
	dryRuns int
}

func (r *dryRunKubernetes) DryRunDrain(_ context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	r.dryRuns++
	return make([][]kube.DrainBlocker, len(groups)), nil
}

const (
	// instanceStartupTime is the time from kernel start to a ready node, as observed with kops on general-purpose instances.
	instanceStartupTime = 2 * time.Minute
	// reconcileInterval is the average delay after a waiting reconcile: five seconds plus up to 10% of jitter.
	reconcileInterval = 5250 * time.Millisecond
	// describeDuration is how long the concurrent Describe calls of a reconcile take.
	describeDuration = time.Second
	// etcdCheckDuration is how long one check of etcd takes: its two rounds are a second apart.
	etcdCheckDuration = time.Second
)

// A serviceLoop reconciles a scenario like quorate run and quorate apply: at their intervals, continuing from the last result.
type serviceLoop struct {
	*scenario
	kubernetes *dryRunKubernetes
	// lastCalls counts the AWS calls of the last reconcile, by operation.
	lastCalls map[string]int
}

func newServiceLoop(t testing.TB, manifest string) *serviceLoop {
	t.Helper()
	n := newScenario(t, manifest)
	n.sim.startupDelay, n.process.last = instanceStartupTime, &reconcile.Result{}
	return &serviceLoop{scenario: n, kubernetes: &dryRunKubernetes{sim: n.sim}}
}

// next runs one reconcile, and advances time to the start of the next one.
func (loop *serviceLoop) next() {
	loop.Helper()
	before, observed := loop.process.calls.ByOperation(), loop.sim.observeCalls
	loop.last = loop.process.run(loop.TB, dependencies{Etcd: loop.sim, nodes: loop.kubernetes}, loop.want, loop.commit, fakeRepository{unapproved: loop.unapproved})
	if loop.last.Err != nil || loop.last.Report.State() == apply.Failed {
		loop.Fatal(loop.last.Status.SyncReason().String())
	}
	loop.lastCalls = loop.process.calls.ByOperation()
	for operation := range loop.lastCalls {
		loop.lastCalls[operation] -= before[operation]
	}
	if repins := loop.lastCalls["UpdateAutoScalingGroup"] > 0; (repins || loop.isConverged()) && loop.lastCalls["DescribeVpcs"] == 0 {
		loop.Errorf("a repin or a success was based on cached responses; calls: %v", loop.lastCalls)
	}
	advance(describeDuration + time.Duration(loop.sim.observeCalls-observed)*etcdCheckDuration + schedule.Backoff(reconcileInterval, loop.last.Memo.UnchangedCount()))
}

func (loop *serviceLoop) until(what string, done func() bool) {
	loop.Helper()
	for end := time.Now().Add(time.Hour); ; {
		if loop.next(); done() {
			return
		}
		if time.Now().After(end) {
			loop.Fatalf("timed out after an hour waiting until %s; last reason: %s", what, loop.last.Status.SyncReason().String())
		}
	}
}

// isPolling reports whether the last reconcile used the cache and did not call DescribeInstances.
func (loop *serviceLoop) isPolling() bool {
	return loop.last.Cached && loop.lastCalls["DescribeInstances"] == 0
}

// rollAll replaces all instances. It returns the AWS calls per simulated minute, excluding lease calls, and the duration.
func (loop *serviceLoop) rollAll(manifest string) (callsPerMinute, minutes float64) {
	loop.Helper()
	loop.commitManifest(manifest, "large")
	calls, began := loop.process.calls.Total(), time.Now()
	loop.until("the rollout ends", loop.isConverged)
	minutes = time.Since(began).Minutes()
	return float64(loop.process.calls.Total()-calls) / minutes, minutes
}

// rolloutCallBudget is about 10% above the 1,800 calls that were measured, excluding lease calls. The count varies by 1%,
// depending on the order in which instances that launch together get their IDs.
const rolloutCallBudget = 2000

func TestARolloutStaysWithinItsBudgetOfCalls(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		loop := newServiceLoop(t, sixWorkers)
		const preflightCall = "DescribeInstanceTypeOfferings"
		before := loop.process.calls.ByOperation()
		if perMinute, minutes := loop.rollAll(sixWorkersAllLarge); perMinute*minutes > rolloutCallBudget {
			t.Errorf("%.0f calls in %.0f minutes, want at most %d", perMinute*minutes, minutes, rolloutCallBudget)
		}
		if got := loop.process.calls.ByOperation()["DescribeVpcs"] - before["DescribeVpcs"]; got > 8 {
			t.Errorf("all resources were read %d times; docs/development/performance.md says eight", got)
		}
		if got := loop.process.calls.ByOperation()[preflightCall] - before[preflightCall]; got != 1 {
			t.Errorf("got %d calls of %s, want 1, from a single preflight", got, preflightCall)
		}
		if got := loop.kubernetes.dryRuns; got != 1 {
			t.Errorf("got %d dry runs of drains, want 1", got)
		}
		loop.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2 2 2 2]")
		loop.wantQuorum()
	})
}

func TestPollingRolloutDetectsPausesCommitsAndFailures(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		loop := newServiceLoop(t, sixWorkers)
		store, err := access.New(loop.process.accessConfig(&loop.process.deps)).ClusterStore(t.Context(), loop.want)
		loop.must(err)
		loop.commitManifest(surgeOfTwo, "large")

		loop.until("it polls", loop.isPolling)
		_, err = store.SetPause(t.Context(), state.Request{Reason: "incident", By: "ada"})
		loop.must(err)
		if loop.next(); loop.last.Hold.Code != condition.Paused {
			t.Errorf("after a pause, want a Paused hold, got: %s", loop.last.Status.SyncReason().String())
		}
		_, err = store.Resume(t.Context(), state.Request{By: "ada"})
		loop.must(err)

		loop.until("it polls", loop.isPolling)
		loop.unapproved = true
		if loop.next(); !loop.last.Status.Reconcile.Gated || loop.last.Mode != reconcile.FinishInFlight {
			t.Errorf("after the rules blocked the plan, want it gated and in mode FinishInFlight, got mode %s: %s", loop.last.Mode, loop.last.Status.SyncReason().String())
		}
		loop.unapproved = false

		loop.until("it polls", loop.isPolling)
		loop.commit = "another"
		if loop.next(); loop.last.Cached {
			t.Error("a new commit was planned from cached responses")
		}

		loop.until("it polls", loop.isPolling)
		loop.terminate(loop.instanceOf(controlPlaneGroup("b")))
		if loop.next(); loop.last.Report.Status.Ready() {
			t.Errorf("the control plane is reported as ready after a node was lost: %s", loop.last.Status.SyncReason().String())
		}

		// Drift that polling cannot see is corrected before the rollout succeeds.
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: workers}
		loop.until("it polls for the last workers", func() bool { return loop.isPolling() && len(loop.last.Planned.Plan.Change(group).Old) <= 2 })
		loop.setQueueAttribute("MessageRetentionPeriod", "60")
		corrected := loop.process.calls.ByOperation()["SetQueueAttributes"]
		loop.until("the rollout ends", loop.isConverged)
		if loop.process.calls.ByOperation()["SetQueueAttributes"] == corrected {
			t.Error("the rollout succeeded with a queue that has drifted")
		}
		loop.wantQuorum()
	})
}

func TestARolloutThatPollsRollsBackInTime(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		loop := newServiceLoop(t, small)
		loop.sim.region.SetBootHook(failBootsOfVersion(2))
		loop.commitManifest(newerImage, "newer")
		loop.until("the first node is terminated", func() bool { return loop.lastCalls["TerminateInstanceInAutoScalingGroup"] > 0 })
		began := time.Now()
		loop.until("the rollout halts", func() bool { return loop.last.Report.Halted })
		if took := time.Since(began); took > 17*time.Minute {
			t.Errorf("the rollout halted after %s, want about 15 minutes from the launch", took)
		}
		loop.until("the zone has recovered", loop.isHalted)
		loop.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		loop.wantQuorum()
	})
}
