//go:build integration

package reconcile_test

import (
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

// fullGroup has three workers, and room for neither more nor fewer.
var (
	fullGroup       = controlPlaneOnly + withSize(workerGroup, 3)
	largerFullGroup = controlPlaneOnly + strings.Replace(withSize(workerGroup, 3), "t3.medium", "m5.large", 1)
)

func (n *scenario) hasDetachedWorker() bool {
	_, detached := n.countWorkers()
	return detached > 0
}

func (n *scenario) wantFullGroup(replaced int) {
	n.Helper()
	n.wantSizes(3, 3, 3)
	if attached, detached := n.countWorkers(); attached != 3 || detached != 0 {
		n.Errorf("%d workers are attached and %d are detached, want 3 and 0", attached, detached)
	}
	if got := n.workloads.countRemoved(); got != replaced {
		n.Errorf("%d of the first workers were replaced, want %d", got, replaced)
	}
	for group, marks := range n.groupMarks() {
		if marks.Other[topology.TagSwap] != "" {
			n.Errorf("%s still has the tag %s", group, topology.TagSwap)
		}
	}
}

func TestADetachedWorkerReturnsToItsGroup(t *testing.T) {
	t.Parallel()
	failLaunches := func(n *scenario) {
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if l.Version == 2 {
				return awssim.DiesWhilePending
			}
			return awssim.LaunchSucceeds
		})
	}
	crashPods := func(n *scenario) { n.workloads.crashOn = "m5.large" }

	for name, c := range map[string]struct {
		fault    func(*scenario)
		reverts  bool
		replaced int
	}{
		"a rollback without a failed instance": {fault: failLaunches},
		"a revert without a failed instance":   {fault: failLaunches, reverts: true},
		"a revert with one":                    {fault: crashPods, reverts: true},
		"AWS refuses to attach it": {replaced: 1, fault: func(n *scenario) {
			crashPods(n)
			n.sim.region.SetIntercept(awssim.OnOperation("autoscaling", "AttachInstances", awssim.Deny))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, fullGroup)
				n.runWorkloads()
				c.fault(n)

				n.commitManifest(largerFullGroup, "larger")
				n.until("a worker is detached", time.Hour, n.hasDetachedWorker)

				isOver := n.isHalted
				if c.reverts {
					n.commitManifest(fullGroup, "revert")
					isOver = n.isConverged
				}
				n.until("the change is undone", time.Hour, isOver)
				n.reconcileForMinutes(2)
				n.wantFullGroup(c.replaced)
			})
		})
	}
}

func TestAnInterruptedSwapIsFinished(t *testing.T) {
	t.Parallel()
	// The writes of a swap: record it, lower minSize, terminate, attach, restore minSize, untag the instance, remove the record.
	const writes = 7

	for lost := int32(2); lost <= writes; lost++ {
		t.Run(fmt.Sprint("before write ", lost), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, fullGroup)
				n.runWorkloads().crashOn = "m5.large"
				n.commitManifest(largerFullGroup, "larger")

				var sent atomic.Int32
				n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
					hasBegun := sent.Load() > 0 || strings.Contains(string(call.Body), url.QueryEscape(topology.TagSwap))
					if !hasBegun || !call.Mutating || call.Service == "s3" || sent.Add(1) != lost {
						return awssim.Proceed
					}
					n.process.killed.Store(true)
					return awssim.DropRequest
				})
				n.until("the service is killed", time.Hour, n.process.killed.Load)
				n.process = n.process.successor()

				n.until("it has rolled back", time.Hour, n.isHalted)
				n.reconcileForMinutes(2)
				n.wantFullGroup(0)
			})
		})
	}
}
