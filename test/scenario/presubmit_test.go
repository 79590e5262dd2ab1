package scenario

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/git/commitstatus"
)

// This file has the scenarios that make test runs: those that the mutants in test/chaos/mutate/presubmit.go need. All others have
// the build tag integration.

func TestNotReadyWorkerIsDrainedBeforeTermination(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		worker := n.instanceOf(workers)
		gone := func() (gone bool) {
			n.sim.withLock(func() { gone = !n.sim.workers[worker] })
			return gone
		}
		n.sim.kubernetes.SetFaults(kubesim.Faults{NotReady: []string{worker}})
		n.sim.blockDrains()
		n.process.rewriteResponse = failStatusChecks
		advance(20 * time.Minute)
		n.reconcileForMinutes(3)

		// A terminated worker stays up while it waits at its lifecycle hook, so ask its group.
		if first := n.group(workers).Instances[0]; *first.InstanceId != worker || first.LifecycleState != "InService" {
			t.Fatalf("the worker was terminated although its drain is blocked; reported reasons: %s", n.reasons)
		}
		n.wantReported("did not join…is being drained")
		n.sim.unblockDrains()
		n.until("it is ended", 10*time.Minute, gone)
	})
}

// TestReportedDriftStaysUntilItsCorrectionIsConfirmed runs the first two drift cases of each risk.
func TestReportedDriftStaysUntilItsCorrectionIsConfirmed(t *testing.T) {
	t.Parallel()
	tried := map[string]int{}
	for _, dc := range driftCases {
		if tried[dc.risk]++; tried[dc.risk] > 2 {
			continue
		}
		t.Run(dc.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				policy := "fix, " + dc.risk + "=report"
				n := newDriftScenario(t, withDriftPolicy(policy))
				before := dc.read(n)
				dc.inject(n)
				drifted := dc.read(n)
				calls := n.countMutations()
				for range 3 {
					n.reconcile()
					n.advanceMinute()
				}
				if made := n.countMutations() - calls; made > 0 || dc.read(n) != drifted {
					t.Errorf("want the drift left alone, got %d mutating calls and the value\n%s", made, dc.read(n))
				}
				if n.driftState() != commitstatus.Failure || !slices.Contains(n.driftedFields(), dc.field) || n.isConverged() {
					t.Errorf("drift state = %s with fields %q, want failure with %q and a cluster that has not converged", n.driftState(), n.driftedFields(), dc.field)
				}

				n.commitManifest(withConfirmation(withDriftPolicy(policy), n.awaitRequest(confirm.CorrectDrift)), "confirm")
				n.until("it is corrected", 3*time.Hour, n.isConverged)
				if got := dc.read(n); got != before {
					t.Errorf("after the correction:\n%s\nwant:\n%s", got, before)
				}
			})
		})
	}
}
