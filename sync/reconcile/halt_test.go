package reconcile_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

// Manifests of the same cluster with other images: newer instances are made from template version 2, and
// newest ones from version 3.
var (
	newer  = strings.ReplaceAll(small, "server-20251001", "server-20260601")
	newest = strings.ReplaceAll(small, "server-20251001", "server-20260801")
)

// notVersion lets no instance of a template version boot.
func notVersion(version int, of ...string) func(awssim.Launch) bool {
	return func(l awssim.Launch) bool {
		return l.Version != version || len(of) > 0 && !slices.Contains(of, l.Template)
	}
}

var allGroups = []string{masterIn("a"), masterIn("b"), masterIn("c"), workers}

// wantVersions compares what groups make instances from, and what their instances are.
func (n *scenario) wantVersions(want ...string) {
	n.Helper()
	if d := cmp.Diff(want, n.versions(allGroups...)); d != "" {
		n.Errorf("the groups run (-want +got):\n%s", d)
	}
}

// stopped reports that the roll halted, and that everything that is done about it by itself is done.
func (n *scenario) stopped() bool { return n.last.Report.IsHaltedForAuthor() && !n.last.Report.Acted() }

func TestABadImageStopsAtTheFirstZone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(newer, "newer")
		n.until("the roll halts and steps back", 2*time.Hour, n.stopped)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantHeard("halted: us-east-1a did not recover within 15 min with template version 2 (image ami-…): instance i-… has no node in Kubernetes; the group runs version 1 again, us-east-1b runs version 1, us-east-1c runs version 1; no other instance is replaced: fix it, or set quorate.dev/confirm: retry-")
		lost := len(n.sim.lost)
		for range 60 {
			n.minute()
			n.reconcile()
		}
		if !n.stopped() || len(n.sim.lost) != lost {
			t.Errorf("it went on: %s", n.last.Report.Reason())
		}
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")

		n.commits(newest, "newest")
		n.until("the next commit rolls", 3*time.Hour, n.well)
		n.wantVersions("3 [3]", "3 [3]", "3 [3]", "3 [3 3 3]")
		n.wantQuorum()
		n.reconcile() // the one that converged has removed the last mark after it observed
		if marks := n.groupMarks(); len(marks) != 0 {
			t.Errorf("marks are left: %v", marks)
		}
	})
}

// groupMarks are the tags that rollouts and repairs had left on groups at the last reconcile.
func (n *scenario) groupMarks() map[topology.Ref]topology.Tags {
	marks := maps.Clone(n.last.Planned.State.Facts.Marks)
	maps.DeleteFunc(marks, func(ref topology.Ref, _ topology.Tags) bool { return ref.Kind != topology.KindAutoScalingGroup })
	return marks
}

func TestAHaltOutlivesOtherChangesUntilItsRetryIsConfirmed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(newer, "newer")
		n.until("the roll halts and steps back", 2*time.Hour, n.stopped)
		retry := n.awaitRequest(confirm.Retry)
		n.sim.region.SetBoots(nil)
		lost := n.sim.out()

		moreWorkers := strings.Replace(newer, "maxSize: 6", "maxSize: 9", 1)
		n.commits(moreWorkers, "more workers")
		n.reconciles(20)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		if size := *n.group(workers).MaxSize; size != 9 || n.sim.out() != lost || !n.stopped() {
			t.Errorf("the maximum is %d, with %s: %s", size, n.sim.out(), n.last.Status.SyncReason().String())
		}

		n.commits(confirming(moreWorkers, retry), "retry")
		n.until("it rolls", 3*time.Hour, n.well)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2]")
		n.wantQuorum()
	})
}

// TestAnInstanceThatRecoversLateStays lets the instance boot when the roll has halted already.
func TestAnInstanceThatRecoversLateStays(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(newer, "newer")
		n.until("the roll halts", 2*time.Hour, func() bool { return n.heard("the rollout halts") })
		n.sim.region.SetBoots(nil)
		n.sim.region.RebootInstance(n.instanceOf(masterIn("a")))
		n.until("the group steps back, and its instance stays", time.Hour, func() bool { return n.heard("it recovered later, and stays on that version") })
		n.wantVersions("1 [2]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
	})
}

func TestATemplateThatMakesNoInstanceStopsAtTheFirstZone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetLaunches(func(l awssim.Launch) awssim.LaunchFate {
			if l.Version == 2 {
				return awssim.TypeNotInZone
			}
			return awssim.Launches
		})
		n.commits(newer, "newer")
		n.until("the roll halts and steps back", 2*time.Hour, n.stopped)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantHeard("us-east-1a did not recover within 15 min with template version 2…Unsupported: us-east-1a has no t3.medium")
		n.wantQuorum()
	})
}

func TestASecondZoneThatFailsLeavesTheFirstOnTheNewTemplate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2, masterIn("b")))
		n.commits(newer, "newer")
		n.until("the roll halts and steps back", 3*time.Hour, n.stopped)
		n.wantVersions("2 [2]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantHeard("halted: us-east-1b did not recover")
		n.commits(newest, "newest")
		n.until("the next commit rolls", 3*time.Hour, n.well)
		n.wantVersions("3 [3]", "3 [3]", "3 [3]", "3 [3 3 3]")
		n.wantQuorum()
	})
}

func TestABadCanaryStopsTheRollOfTheWorkers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2, workers))
		n.commits(newer, "newer")
		n.until("the roll halts and steps back", 3*time.Hour, n.stopped)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "1 [1 1 1]")
		n.wantHeard("halted: autoscaling-group/nodes.ha.example.com did not recover within 15 min with template version 2…the group runs version 1 again")
		if attached, detached := n.running(); attached != 3 || detached != 0 {
			t.Errorf("%d workers run, and %d beside them", attached, detached)
		}
		n.commits(newest, "newest")
		n.until("the next commit rolls", 3*time.Hour, n.well)
		n.wantVersions("3 [3]", "3 [3]", "3 [3]", "3 [3 3 3]")
		n.wantQuorum()
	})
}

// TestKilledAnywhereAHaltEndsTheSame kills the service at every call by which a roll begins, halts and
// steps back.
func TestKilledAnywhereAHaltEndsTheSame(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, m crash) (*sim, map[string]int) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(newer, "newer")
		n.sim.region.ResetCalls()
		n.sim.region.SetIntercept(func(call awssim.Call) awssim.Fate {
			if !call.Mutating || call.N != m.at {
				return awssim.Proceed
			}
			n.life.killed.Store(true)
			return m.fate
		})
		heir := func() bool {
			if n.life.killed.Load() {
				n.sim.region.SetIntercept(nil)
				n.life = &life{region: n.sim.region}
				return false
			}
			return n.stopped()
		}
		n.until("the roll halts and steps back", 4*time.Hour, heir)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
		return n.sim, nil
	})
}

// The user data tell nothing of etcd-manager's settings.
func TestBadSettingsOfEtcdManagerStopAtTheFirstZoneAndAreTakenBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		logging := func(level string) string {
			return strings.Replace(small, "  - name: main\n", "  - name: main\n    manager: {logLevel: "+level+"}\n", 1)
		}
		n := newScenario(t, small)
		n.life.askPlainKops(t, "us-east-1")
		n.commits(logging("1"), "good")
		n.until("the instances boot from the store", 3*time.Hour, n.well)
		wantStored := func(level string) {
			t.Helper()
			n.reconcile()
			for _, group := range topology.ControlPlaneGroups(n.last.Planned.State.Topology) {
				if files := fmt.Sprint(group.BootFiles); !strings.Contains(files, `"logLevel":`+level) {
					t.Errorf("%s boots from %s", group.Name, files)
				}
			}
		}

		n.sim.region.SetBoots(notVersion(3))
		n.commits(logging("2"), "bad")
		if n.reconcile(); n.last.Planned.Plan.Risk() != diff.RiskQuorum {
			t.Errorf("the risk is %s", n.last.Planned.Plan.Risk())
		}
		n.until("the roll halts and steps back", 2*time.Hour, n.stopped)
		wantStored("1")

		n.commits(logging("1"), "reverted")
		n.until("nothing is left to do", 10*time.Minute, n.well)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "2 [2 2 2]")

		n.commits(logging("3"), "better")
		n.until("the control plane rolls", 3*time.Hour, n.well)
		n.wantVersions("5 [5]", "5 [5]", "5 [5]", "2 [2 2 2]")
		wantStored("3")
		n.wantQuorum()
	})
}
