//go:build integration

package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/records"
)

var (
	// controlPlaneOnly and workerGroup are the two parts of the small cluster, which has three workers.
	controlPlaneOnly = small[:strings.LastIndex(small, "---\n")]
	workerGroup      = small[len(controlPlaneOnly):]
	largerWorkers    = controlPlaneOnly + strings.Replace(workerGroup, "t3.medium", "m5.large", 1)
	renamedWorkers   = controlPlaneOnly + strings.ReplaceAll(workerGroup, ": nodes\n", ": others\n")
	oneWorker        = controlPlaneOnly + withSize(workerGroup, 1)
)

func withSize(manifest string, size int) string {
	return regexp.MustCompile(`(minSize|maxSize): \d+`).ReplaceAllString(manifest, fmt.Sprint("$1: ", size))
}

func (n *scenario) hasCondition(code condition.MessageID) func() bool {
	return func() bool { return n.last.Report.MainCondition().MessageID == code }
}

func (n *scenario) needsPerson() bool { return n.last.Report.MainCondition().Who.IsPerson() }

func TestARenamedGroupStaysUntilItsSuccessorsAreReadyNodes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{neverJoin: true})
		n.commitManifest(renamedWorkers, "renamed")
		n.awaitRequest(confirm.AcceptPending)
		if w.wantNoNodeOrGroupBlocked(); w.countRemoved() > 0 || w.readyPods() != 3 {
			t.Errorf("%d workers were removed and %d pods are ready, want 0 and 3", w.countRemoved(), w.readyPods())
		}
		w.neverJoin = false
		if n.until("the removal goes on by itself", time.Hour, n.isConverged); w.countRemoved() != 3 || w.readyPods() != 3 {
			t.Errorf("%d workers were removed and %d pods are ready, want 3 and 3", w.countRemoved(), w.readyPods())
		}
	})
}

func TestRemovalStopsIfPodsFitOnlyOnNodesBeingRemoved(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{wrongLabels: true})
		n.commitManifest(renamedWorkers, "renamed")
		n.awaitRequest(confirm.AcceptPending)
		n.reconcileForMinutes(2)
		if w.wantNoNodeOrGroupBlocked(); w.countRemoved() > 2 || w.readyPods() != 3 {
			t.Errorf("%d workers were removed and %d pods are ready, want the last worker to stay with all 3", w.countRemoved(), w.readyPods())
		}
	})
}

func TestScaleDownThatLeavesPodsPendingUncordonsUntilConfirmed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{noRoom: true})
		n.commitManifest(oneWorker, "fewer")
		id := n.awaitRequest(confirm.AcceptPending)
		n.commitManifest(annotateCluster(oneWorker, "max-instance-age", "9000h"), "unrelated")
		n.reconcileForMinutes(5)
		n.wantReported("halted…evicted pod shop/web…is pending…quorate.dev/confirm: " + id)
		if w.wantNoNodeOrGroupBlocked(); w.countRemoved() > 0 || w.readyPods() != 3 || !n.last.Report.Halted() {
			t.Errorf("%d workers were removed and %d pods are ready, want 0 and 3, and a halt: %s", w.countRemoved(), w.readyPods(), n.last.Status.SyncReason().String())
		}
		n.process.service.halts.wantOne(t, `^cluster=ha.example.com group=\S+ rule=removal-halted instance="" version="" reason=".*is pending`)
		n.commitManifest(withConfirmation(oneWorker, id), "confirmed")
		if n.until("the group has shrunk", time.Hour, n.isConverged); w.countRemoved() != 2 {
			t.Errorf("%d workers were removed, want 2", w.countRemoved())
		}
	})
}

func TestInterruptedScaleDownResumesLaunches(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*scenario){
		"a pause":          func(n *scenario) { n.annotate("paused", "we need these workers") },
		"a revert":         func(n *scenario) { n.commitManifest(sixWorkers, "reverted") },
		"a refused commit": func(n *scenario) { n.commitManifest(onSpot(oneWorker, "Master"), "refused") },
		"a long wait": func(n *scenario) {
			n.workloads.budget = true
			n.until("the drain is overdue", time.Hour, n.hasCondition(condition.DrainOverdue))
			n.wantReported("The disruption budget web needs…kubectl -n shop delete pod web-")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, sixWorkers)
				n.runWorkloads()
				n.commitManifest(oneWorker, "fewer")
				n.until("launches are suspended", time.Hour, func() bool { return len(n.group(workers).SuspendedProcesses) > 0 })
				if n.reconcileForMinutes(1); len(n.group(workers).SuspendedProcesses) == 0 || n.last.Planned.Plan.Change(topology.AutoScalingGroup{Name: workers}.Ref()).Has("suspendedProcesses") {
					t.Fatalf("the suspension did not last, or is in the plan: %s", n.last.Status.SyncReason().String())
				}
				interrupt(n)
				n.reconcileForMinutes(1)
				n.wantNoSuspendedProcesses()
			})
		})
	}
}

func TestBlockedPlanUncordonsANodeWhoseDrainIsOverdue(t *testing.T) {
	t.Parallel()
	for name, manifest := range map[string]string{"a worker": largerWorkers, "a control-plane node": large} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				w := n.runWorkloads()
				for _, zone := range []string{"a", "b", "c"} {
					w.api.CreatePod(kubesim.NewJobPod("shop", "web", n.instanceOf(controlPlaneGroup(zone))))
				}
				w.budget = true
				isOld := map[string]bool{}
				for _, node := range w.api.Nodes() {
					isOld[node.Name] = true
				}
				n.commitManifest(manifest, "larger")
				n.until("the drain is overdue", time.Hour, n.hasCondition(condition.DrainOverdue))
				n.commitFrozen(manifest)

				// The successors that run no pod are cordoned while they are given back.
				isBlocked := func(node corev1.Node) bool { return isOld[node.Name] && (isCordoned(node) || isTainted(node)) }
				for range 3 {
					n.reconcileForMinutes(1)
					if count := w.countNodes(isBlocked); count > 0 {
						t.Errorf("%d old nodes are cordoned or tainted: %s", count, n.last.Status.SyncReason())
					}
				}
				w.wantNoNodeOrGroupBlocked()
				n.frozen = false
				n.until("the drain goes on", 10*time.Minute, func() bool { return w.countNodes(isCordoned) > 0 })
			})
		})
	}
}

func TestRemovingWorkersWithoutKubernetesRequiresCloudOnly(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.noKubernetes, n.process.drainsOnly = true, true
		for _, manifest := range []string{annotateCluster(withSize(small, 0), "allow-downtime", "true"), largerWorkers, oneWorker} {
			n.commitManifest(manifest, fmt.Sprint(len(manifest)))
			n.until("it asks for access", 10*time.Minute, n.hasCondition(condition.DrainNeedsKubernetes))
			if attached, detached := n.countWorkers(); attached != 3 || detached != 0 {
				t.Fatalf("got %d attached and %d detached workers, want 3 and 0", attached, detached)
			}
		}
		n.commitManifest(annotateCluster(oneWorker, "cloud-only", "true"), "allowed")
		n.until("the group has shrunk", time.Hour, n.isConverged)
	})
}

func TestARollbackKeepsTheOldWorkers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		full := controlPlaneOnly + withSize(workerGroup, 3)
		n := newScenario(t, full)
		w := n.runWorkloads()
		w.crashOn = "m5.large"
		n.commitManifest(controlPlaneOnly+withSize(largerWorkers[len(controlPlaneOnly):], 3), "larger")
		n.until("it has rolled back", time.Hour, n.isHalted)
		group := n.group(workers)
		if attached, detached := n.countWorkers(); w.countRemoved() > 0 || attached != 3 || detached != 0 || *group.DesiredCapacity != 3 || *group.MaxSize != 3 {
			t.Errorf("%d workers were replaced, want 0; attached %d, detached %d, desired %d, max %d, want 3, 0, 3, 3", w.countRemoved(), attached, detached, *group.DesiredCapacity, *group.MaxSize)
		}
		w.wantNoNodeOrGroupBlocked()
	})
}

func TestAControlPlaneNodeThatIsNotReadyIsReplacedFirst(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		broken := n.instanceOf(controlPlaneGroup("c"))
		n.sim.kubernetes.SetFaults(kubesim.Faults{NotReady: []string{broken}})
		n.commitManifest(large, "larger")
		n.until("the control plane is replaced", 2*time.Hour, n.isConverged)
		n.sim.checkLostZones(t, "us-east-1c", "us-east-1a", "us-east-1b")
	})
}

func TestAccessIsRevokedWhileARolloutIsBlocked(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.blockDrains()
		n.commitManifest(largerWorkers, "larger")
		n.until("a worker is drained", time.Hour, func() bool { return n.countCordoned() > 0 })
		open := func() (count int) {
			for _, rule := range topology.Of[topology.SecurityGroupRule](n.last.Planned.State.Topology) {
				if rule.Direction == topology.Ingress && rule.CIDR.Bits() == 0 && rule.Protocol == "tcp" {
					count++
				}
			}
			return count
		}
		n.commitManifest(strings.NewReplacer("0.0.0.0/0", "198.51.100.0/24", "::/0", "2001:db8::/32").Replace(largerWorkers), "closed")
		n.annotate("paused", "not now")
		if n.reconcileForMinutes(2); open() == 0 || !slices.ContainsFunc(n.last.Planned.Plan.Warnings, func(w string) bool { return strings.Contains(w, "API is closed to 0.0.0.0/0") }) {
			t.Fatalf("during a pause, %d rules are open and the warnings are %q, want open rules and a warning about the API", open(), n.last.Planned.Plan.Warnings)
		}
		n.annotate("paused", "")
		if n.reconcileForMinutes(2); open() > 0 {
			t.Errorf("%d rules are still open: %s", open(), n.last.Status.SyncReason().String())
		}
	})
}

func TestTheOldAPIEndpointIsRememberedUntilTheChangeIsComplete(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		previous := func() *desired.APIEndpoint {
			store, err := access.New(n.process.accessConfig(&n.process.deps)).ClusterStore(t.Context(), n.want)
			n.must(err)
			settings, _, err := records.AcceptedSettings(t.Context(), store)
			n.must(err)
			return settings.PreviousAPI
		}
		n.commitManifest(strings.Replace(largerWorkers, "masterPublicName: api.ha.example.com", "masterPublicName: kubernetes.example.com", 1), "renamed")
		if n.reconcileForMinutes(2); previous() == nil || previous().API != "api.ha.example.com" {
			t.Errorf("during the change, PreviousAPI = %+v, want api.ha.example.com", previous())
		}
		if n.until("the change is complete", time.Hour, n.isConverged); previous() != nil {
			t.Errorf("after the change, PreviousAPI = %+v, want nil", previous())
		}
	})
}
