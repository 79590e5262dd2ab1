//go:build integration

package scenario

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// A removalReason is one cause for the removal of workers.
type removalReason struct {
	name, before string
	// begin starts the removal. It calls inject right before the first node could be removed.
	begin func(n *scenario, inject func())
	// blockingFaults are the faults that keep the removal from finishing.
	blockingFaults []string
}

func byCommit(manifest string) func(*scenario, func()) {
	return func(n *scenario, inject func()) {
		inject()
		n.commitManifest(manifest, "second")
	}
}

func removalReasons() []removalReason {
	others := withSize(renamedWorkers[len(controlPlaneOnly):], 1)
	all := []string{"never join", "no room", "budget", "pod hangs"}
	return []removalReason{
		{"rollout", small, byCommit(largerWorkers), all},
		{"scale-down", small, byCommit(oneWorker), all[1:]},
		{"removed group", small + others, byCommit(controlPlaneOnly + others), all[1:]},
		{"renamed group", small, byCommit(renamedWorkers), all},
		// The pool is not in the manifests, so no group is left with a node. A pod that returns is never pending, and gets none.
		{"Karpenter", small, func(n *scenario, inject func()) {
			n.workloads.karpenter = true
			byCommit(controlPlaneOnly+withSize(others, 0))(n, inject)
		}, slices.Concat(all, []string{"pod returns"})},
		{"repair", small, func(n *scenario, inject func()) {
			inject()
			n.workloads.notReady, n.process.rewriteResponse = n.instanceOf(workers), failStatusChecks
			advance(20 * time.Minute)
		}, []string{"never join", "budget"}},
		{"rollback", small, func(n *scenario, inject func()) {
			n.commitManifest(largerWorkers, "second")
			n.until("two workers are replaced", time.Hour, func() bool { return n.workloads.countRemoved() == 2 })
			n.workloads.crashOn = "m5.large"
			n.until("the rollout halts", time.Hour, func() bool { return n.last.Report.Halted() })
			n.workloads.spreadPods()
			inject()
		}, all},
		{"stop", small, byCommit(annotateCluster(withSize(small, 0), "allow-downtime", "true")), nil},
	}
}

type removalFault struct {
	name string
	workloadFaults
	// halfway, if set, is called when the first node is cordoned.
	halfway func(*scenario)
}

func pauseHalfway(n *scenario) {
	n.annotate("paused", "halfway")
	n.reconcileForMinutes(6)
	if !n.last.Report.Halted() { // a rollback continues during a pause
		n.workloads.wantNoNodeOrGroupBlocked()
	}
	n.annotate("paused", "")
}

func killHalfway(n *scenario) {
	victim := n.process
	n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
		if !call.Mutating || !strings.HasPrefix(call.Operation, "Terminate") && call.Operation != "UpdateAutoScalingGroup" {
			return awssim.Proceed
		}
		victim.killed.Store(true)
		return awssim.DropResponse
	})
	n.until("the service is killed", time.Hour, victim.killed.Load)
	n.sim.region.SetIntercept(nil)
	n.process = victim.successor()
}

var everyRemovalFault = flag.Bool("every-removal-fault", false, "try each fault with each reason for a removal, instead of a sample")

func TestEveryRemovalFinishesOrStopsAfterOneBatch(t *testing.T) {
	t.Parallel()
	faults := []removalFault{
		{name: "never join", workloadFaults: workloadFaults{neverJoin: true}},
		{name: "no room", workloadFaults: workloadFaults{noRoom: true}},
		{name: "budget", workloadFaults: workloadFaults{budget: true}},
		{name: "pod returns", workloadFaults: workloadFaults{podReturns: true}},
		{name: "pod hangs", workloadFaults: workloadFaults{podHangs: true}},
		{name: "pause", halfway: pauseHalfway},
		{name: "kill", halfway: killHalfway},
	}
	for i, reason := range removalReasons() {
		for j, fault := range faults {
			inSample := (i+j)%4 == 2 // it has each reason and each fault at least once
			if !inSample && !*everyRemovalFault {
				continue
			}
			t.Run(reason.name+"/"+fault.name, func(t *testing.T) {
				t.Parallel()
				simulate(t, func(t *testing.T) { runRemoval(newScenario(t, reason.before), reason, fault) })
			})
		}
	}
}

func runRemoval(n *scenario, reason removalReason, fault removalFault) {
	w := n.runWorkloads()
	reason.begin(n, func() { w.inject(fault.workloadFaults) })
	if fault.halfway != nil {
		n.until("a node is cordoned", time.Hour, func() bool { return w.countNodes(isCordoned) > 0 })
		fault.halfway(n)
	}
	if slices.Contains(reason.blockingFaults, fault.name) {
		n.until("it is handed to a person", 2*time.Hour, func() bool { return n.needsPerson() && !n.hasRolledBack(reason) })
		n.reconcileForMinutes(4)
		n.wantNoSuspendedProcesses()
		cordoned := w.countNodes(func(node corev1.Node) bool { return isCordoned(node) && kubesim.IsNodeReady(node) })

		// Karpenter launches a node only for a pending pod, so the fault does not show while the old nodes have room.
		if w.karpenter && fault.neverJoin {
			w.wantNoPodLost()
			if !n.needsPerson() || cordoned > 0 || w.readyPods() != w.replicas {
				n.Errorf("want a stop for a person with all pods ready; %d workers are cordoned, and %d of %d pods are ready", cordoned, w.readyPods(), w.replicas)
			}
			return
		}

		if lost := max(cordoned, w.countRemoved(), w.replicas-w.readyPods()); !n.needsPerson() || lost > reason.batchSize() {
			n.Errorf("want a stop for a person after one batch; %d workers were removed, %d are cordoned, and %d of %d pods are ready: %s", w.countRemoved(), cordoned, w.readyPods(), w.replicas, n.last.Status.SyncReason().String())
		}
		return
	}
	n.until("it finishes", 2*time.Hour, func() bool { return w.countRemoved() > 0 && (n.isConverged() || n.hasRolledBack(reason)) })
	n.reconcileForMinutes(3)
	w.wantNoNodeOrGroupBlocked()
	if reason.name != "stop" && !fault.podReturns {
		w.wantNoPodLost()
	}
	if reason.name != "stop" && fault.name != "no room" && w.readyPods() != w.replicas {
		n.Errorf("only %d of %d pods are ready", w.readyPods(), w.replicas)
	}
}

// hasRolledBack reports whether a rollback has finished: the rollout is still halted, but no failed instance is left.
func (n *scenario) hasRolledBack(reason removalReason) bool {
	return reason.name == "rollback" && n.isHalted() && !slices.ContainsFunc(n.last.Planned.State.Instances, func(m topology.Instance) bool {
		return m.InstanceType == "m5.large" && !m.IsGone()
	})
}

// batchSize returns how many workers may be removed at once. A rollback also removes the failed worker, which does not count as
// available.
func (r removalReason) batchSize() int {
	if r.name == "rollback" {
		return 2
	}
	return 1
}
