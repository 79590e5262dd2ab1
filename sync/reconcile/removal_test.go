package reconcile_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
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

func (n *scenario) saying(code condition.Code) func() bool {
	return func() bool { return n.last.Report.MainCondition().Code == code }
}

func (n *scenario) needsPerson() bool { return n.last.Report.MainCondition().Who.IsPerson() }

func TestARenamedGroupStaysUntilItsSuccessorsAreReadyNodes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{neverJoin: true})
		n.commits(renamedWorkers, "renamed")
		n.awaitRequest(confirm.AcceptPending)
		if w.wantNothingHeld(); w.removed() > 0 || w.readyPods() != 3 {
			t.Errorf("%d workers were removed, and %d pods are ready", w.removed(), w.readyPods())
		}
		w.neverJoin = false
		if n.until("the removal goes on by itself", time.Hour, n.well); w.removed() != 3 || w.readyPods() != 3 {
			t.Errorf("%d workers were removed, and %d pods are ready", w.removed(), w.readyPods())
		}
	})
}

func TestEvictedPodsDoNotHideOnNodesThatAreRemovedNext(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{wrongLabels: true})
		n.commits(renamedWorkers, "renamed")
		n.awaitRequest(confirm.AcceptPending)
		n.reconciles(2)
		if w.wantNothingHeld(); w.removed() > 0 || w.readyPods() != 3 {
			t.Errorf("%d workers were removed, and %d pods are ready", w.removed(), w.readyPods())
		}
	})
}

func TestAScaleDownThatStrandsPodsGivesItsNodeBackUntilThatIsConfirmed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		w := n.runWorkloads()
		w.inject(workloadFaults{noRoom: true})
		n.commits(oneWorker, "fewer")
		id := n.awaitRequest(confirm.AcceptPending)
		n.commits(annotateCluster(oneWorker, "max-instance-age", "9000h"), "unrelated")
		n.reconciles(5)
		n.wantHeard("halted…evicted pod shop/web…is pending…quorate.dev/confirm: " + id)
		if w.wantNothingHeld(); w.removed() > 0 || w.readyPods() != 3 || !n.last.Report.Halted {
			t.Errorf("%d workers were removed, and %d pods are ready: %s", w.removed(), w.readyPods(), n.last.Status.SyncReason().String())
		}
		n.commits(confirming(oneWorker, id), "confirmed")
		if n.until("the group has shrunk", time.Hour, n.well); w.removed() != 2 {
			t.Errorf("%d workers were removed", w.removed())
		}
	})
}

func TestAScaleDownLetsItsGroupLaunchWheneverItIsNotAtWork(t *testing.T) {
	for name, interrupt := range map[string]func(*scenario){
		"a pause":          func(n *scenario) { n.want.Policy.Paused = "we need these workers" },
		"a revert":         func(n *scenario) { n.commits(small, "reverted") },
		"a refused commit": func(n *scenario) { n.commits(onSpot(oneWorker, "Node"), "refused") },
		"a long wait": func(n *scenario) {
			n.workloads.budget = true
			n.until("the drain is overdue", time.Hour, n.saying(condition.DrainOverdue))
			n.wantHeard("the budget allows no disruption…kubectl -n shop delete pod web-")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.runWorkloads()
				n.commits(oneWorker, "fewer")
				n.until("launches are suspended", time.Hour, func() bool { return len(n.group(workers).SuspendedProcesses) > 0 })
				if n.reconciles(1); len(n.group(workers).SuspendedProcesses) == 0 || n.last.Planned.Plan.Change(topology.AutoScalingGroup{Name: workers}.Ref()).Has("suspendedProcesses") {
					t.Fatalf("the suspension did not last, or is in the plan: %s", n.last.Status.SyncReason().String())
				}
				interrupt(n)
				n.reconciles(1)
				n.wantLaunches()
			})
		})
	}
}

func TestAPauseReturnsANodeWhoseDrainIsBlocked(t *testing.T) {
	for name, manifest := range map[string]string{"a worker": largerWorkers, "a control-plane node": large} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				w := n.runWorkloads()
				for _, zone := range []string{"a", "b", "c"} {
					w.createPod(n.instanceOf(masterIn(zone)))
				}
				w.budget = true
				n.commits(manifest, "larger")
				n.until("the drain is overdue", time.Hour, n.saying(condition.DrainOverdue))
				n.proposes(manifest)
				for range 3 {
					n.reconciles(1)
					w.wantNothingHeld()
				}
				n.unapproved = false
				n.until("the drain goes on", 10*time.Minute, func() bool { return w.countNodes(isCordoned) > 0 })
			})
		})
	}
}

func TestWithoutKubernetesNoRunningWorkerGoesUnlessTheManifestsAllowIt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.outside, n.life.drainsOnly = true, true
		for _, manifest := range []string{annotateCluster(withSize(small, 0), "allow-downtime", "true"), largerWorkers, oneWorker} {
			n.commits(manifest, fmt.Sprint(len(manifest)))
			n.until("it asks for access", 10*time.Minute, n.saying(condition.DrainNeedsKubernetes))
			if attached, detached := n.running(); attached != 3 || detached != 0 {
				t.Fatalf("%d workers are attached, and %d detached", attached, detached)
			}
		}
		n.commits(annotateCluster(oneWorker, "cloud-only", "true"), "allowed")
		n.until("the group has shrunk", time.Hour, n.well)
	})
}

func TestARollbackKeepsTheWorkerThatWasDetachedForTheSurge(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		full := controlPlaneOnly + withSize(workerGroup, 3)
		n := newScenario(t, full)
		w := n.runWorkloads()
		w.crashOn = "m5.large"
		n.commits(controlPlaneOnly+withSize(largerWorkers[len(controlPlaneOnly):], 3), "larger")
		n.until("it has rolled back", time.Hour, n.stopped)
		group := n.group(workers)
		if attached, detached := n.running(); w.removed() > 0 || attached != 3 || detached != 0 || *group.DesiredCapacity != 3 || *group.MaxSize != 3 {
			t.Errorf("%d workers were replaced; %d are attached, %d detached, %d desired, at most %d", w.removed(), attached, detached, *group.DesiredCapacity, *group.MaxSize)
		}
		w.wantNothingHeld()
	})
}

func TestAControlPlaneNodeThatIsNotReadyIsReplacedFirst(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		broken := n.instanceOf(masterIn("c"))
		n.sim.change(func() { n.sim.unready = broken })
		n.commits(large, "larger")
		n.until("the control plane is replaced", 2*time.Hour, n.well)
		n.sim.check(t, "us-east-1c", "us-east-1a", "us-east-1b")
	})
}

func TestAccessIsRevokedWhileARolloutIsBlocked(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.change(func() { n.sim.budget = true })
		n.commits(largerWorkers, "larger")
		n.until("a worker is drained", time.Hour, func() bool { return n.cordoned() > 0 })
		open := func() (count int) {
			for _, rule := range topology.Of[topology.SecurityGroupRule](n.last.Planned.State.Topology) {
				if rule.Direction == topology.Ingress && rule.CIDR.Bits() == 0 && rule.Protocol == "tcp" {
					count++
				}
			}
			return count
		}
		n.commits(strings.NewReplacer("0.0.0.0/0", "198.51.100.0/24", "::/0", "2001:db8::/32").Replace(largerWorkers), "closed")
		n.want.Policy.Paused = "not now"
		if n.reconciles(2); open() == 0 || !slices.ContainsFunc(n.last.Planned.Plan.Warnings, func(w string) bool { return strings.Contains(w, "API is closed to 0.0.0.0/0") }) {
			t.Fatalf("during a pause %d rules are open, and the plan warns of %q", open(), n.last.Planned.Plan.Warnings)
		}
		n.want.Policy.Paused = ""
		if n.reconciles(2); open() > 0 {
			t.Errorf("%d rules are still open: %s", open(), n.last.Status.SyncReason().String())
		}
	})
}

func TestTheOldAPIEndpointIsRememberedUntilTheChangeIsComplete(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		previous := func() *desired.APIEndpoint {
			store, err := access.New(n.life.access(&n.life.world)).ClusterStore(t.Context(), n.want)
			n.must(err)
			settings, _, err := reconcile.AcceptedSettings(t.Context(), store)
			n.must(err)
			return settings.PreviousAPI
		}
		n.commits(largerWorkers, "renamed")
		n.want.API = "kubernetes.example.com"
		if n.reconciles(2); previous() == nil || previous().API != "api.ha.example.com" {
			t.Errorf("during the change it is %+v", previous())
		}
		if n.until("the change is complete", time.Hour, n.well); previous() != nil {
			t.Errorf("afterwards it is %+v", previous())
		}
	})
}
