package reconcile_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/topology"
)

func notApproved(context.Context, promotion.Request) promotion.Decision {
	return promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.Paused, "why", "not approved")}}
}

// proposes commits manifests that the rules block.
func (n *scenario) proposes(manifest string) {
	n.commits(manifest, "unapproved")
	n.unapproved = true
}

// comesToRest reconciles for as long as the service would.
func (n *scenario) comesToRest(limit time.Duration) {
	n.Helper()
	n.until("nothing is in progress", limit, func() bool { return !n.last.Status.Operation.InFlight })
}

func (n *scenario) untilTheFirstInstanceHasEnded() {
	n.Helper()
	first := n.instanceOf(masterIn("a"))
	n.until("the first instance has ended", time.Hour, func() bool {
		return len(n.group(masterIn("a")).Instances) == 0 || n.instanceOf(masterIn("a")) != first
	})
}

func (n *scenario) cordoned() (count int) {
	n.sim.change(func() { count = len(n.sim.draining) })
	return count
}

func withAnnotation(manifest, name, annotation string) string {
	return strings.Replace(manifest, "\n  name: "+name+"\n", "\n  name: "+name+"\n  annotations: {quorate.dev/"+annotation+"}\n", 1)
}

func withWorkerSpec(manifest, line string) string {
	return strings.Replace(manifest, "  role: Node\n", "  role: Node\n  "+line+"\n", 1)
}

func TestAnUnapprovedCommitDoesNotLeaveAZoneOutOfService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(masterIn("a"))
		n.sim.change(func() { n.sim.budget = true })
		for _, deletion := range []bool{false, true} {
			n.commits(newer, "newer")
			n.unapproved = false
			n.until("the first node is drained", 10*time.Minute, func() bool { return n.cordoned() > 0 })
			n.proposes(newest)
			n.want.Policy.Deletion = deletion
			n.comesToRest(10 * time.Minute)
			if states := n.targets(instance); !slices.Equal(states, []string{"healthy"}) || n.cordoned() > 0 || n.tagsOf(instance)[topology.TagLeaving] != "" {
				t.Errorf("deletion %t: its targets are %v, and %d nodes are cordoned", deletion, states, n.cordoned())
			}
			n.wantVersions("2 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		}
	})
}

func TestAnUnapprovedCommitNeitherDelaysNorLiftsAHalt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(withAnnotation(newer, "ha.example.com", "ready-within: 8m"), "newer")
		n.untilTheFirstInstanceHasEnded()
		fix := withAnnotation(newest, "ha.example.com", "ready-within: 100h")
		n.proposes(fix)
		n.comesToRest(30 * time.Minute)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantHeard("did not recover within 8 min")
		if n.reconciles(2); !strings.Contains(n.last.Status.SyncReason().String(), "not approved; halted") || n.idle() || !n.last.Report.Halted {
			t.Errorf("idle: %t, halted: %t; %s", n.idle(), n.last.Report.Halted, n.last.Status.SyncReason().String())
		}

		// The approval lifts the halt for good: a window that closes does not revive it.
		n.unapproved = false
		n.untilTheFirstInstanceHasEnded()
		n.unapproved = true
		n.comesToRest(30 * time.Minute)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
	})
}

func TestATemplateThatLaunchesNothingStepsBackAfterARefusedCommit(t *testing.T) {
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
		n.untilTheFirstInstanceHasEnded()
		n.commits(onSpot(newer, "Node"), "refused")
		n.comesToRest(time.Hour)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}

func TestACommitThatMayNotProceedForcesNoDrainAndLeavesNoWorkerCordoned(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		n.sim.change(func() { n.sim.budget = true })
		for _, c := range []struct {
			name, manifest string
			goesOn         bool
		}{
			{"a forced drain", withAnnotation(twoWorkers, "nodes", "drain-force-after: 5m"), true},
			{"unmanaged pods", withAnnotation(twoWorkers, "nodes", `drain-unmanaged: "true"`), true},
			{"another template", withWorkerSpec(twoWorkers, "rootVolumeSize: 200"), false},
			{"another size", strings.Replace(sixWorkers, sixNodes, "minSize: 0\n  maxSize: 1\n", 1), false},
			{"a refused change", onSpot(twoWorkers, "Node"), false},
		} {
			n.commits(twoWorkers, "fewer")
			n.unapproved = false
			n.until("a worker is drained", 10*time.Minute, func() bool { return n.cordoned() > 0 })
			n.proposes(c.manifest)
			n.reconciles(2)
			if attached, _ := n.running(); attached != 6 || !c.goesOn && n.cordoned() > 0 {
				t.Errorf("%s: %d workers run, %d are cordoned", c.name, attached, n.cordoned())
			}
		}
	})
}

func TestAWarmPoolIsNotRenewedWhileTheClusterIsPaused(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		warm := withWorkerSpec(small, "warmPool: {minSize: 1}")
		n := newScenario(t, warm)
		n.reconciles(3)
		n.commits(withAnnotation(warm, "nodes", `roll-at: "`+time.Now().Format(time.RFC3339)+`"`), "roll")
		n.want.Policy.Paused = "it is Friday"
		before := n.changes()
		if n.reconciles(1); n.changes() > before {
			t.Errorf("%d calls changed AWS", n.changes()-before)
		}
		n.want.Policy.Paused = ""
		n.reconciles(1)
		n.wantHeard("warm pool")
	})
}

func TestAnUnapprovedCommitThatBeganNothingDoesNotWaitForEtcd(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.cutOff("a", "b", "c")
		n.proposes(newer)
		n.comesToRest(3 * time.Minute)
	})
}

// recording is a scenario whose service keeps a record beside the state store.
func recording(t *testing.T, manifest string) *scenario {
	t.Helper()
	n := newScenario(t, manifest)
	n.reconciles(1)
	return n
}

func TestARepairCausesDowntimeOnlyIfTheApprovedAndTheNewestCommitAllowIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		approved, proposed string
		replaced           bool
	}{
		"only the newest":   {small, whereDowntimeIsAllowed(large), false},
		"an empty plan":     {small, whereDowntimeIsAllowed(small), false},
		"only the approved": {whereDowntimeIsAllowed(small), large, false},
		"both":              {whereDowntimeIsAllowed(small), whereDowntimeIsAllowed(large), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := recording(t, single(c.approved))
				n.proposes(single(c.proposed))
				instance := n.instanceOf(masterIn("a"))
				n.sim.region.KillInstance(instance)
				n.reconciles(30)
				if replaced := n.tagsOf(instance)[topology.TagLeaving] != ""; replaced != c.replaced {
					t.Errorf("replaced: %t; %s", replaced, strings.Join(n.said, "\n"))
				}
			})
		})
	}
}

func TestAnUnapprovedCommitDoesNotEndWorkersThatAreLeftToTheirOwner(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := recording(t, small)
		bigger := withWorkerSpec(small, "rootVolumeSize: 200")
		n.commits(withWorkerSpec(bigger, "rollingUpdate: {drainAndTerminate: false, maxSurge: 3}"), "surge")
		n.until("all are detached", time.Hour, func() bool { _, detached := n.running(); return detached == 3 })
		n.proposes(bigger)
		n.reconciles(5)
		if _, detached := n.running(); detached != 3 {
			t.Errorf("%d of 3 detached workers run", detached)
		}
	})
}

func TestAnUnapprovedCommitLeavesNoDetachedWorkerCordoned(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		surging := strings.Replace(small, "minSize: 3\n", "minSize: 1\n", 1)
		n := newScenario(t, surging)
		n.sim.change(func() { n.sim.budget = true })
		n.commits(withWorkerSpec(surging, "rootVolumeSize: 200"), "bigger")
		n.until("the worker is drained", time.Hour, func() bool { return n.cordoned() > 0 })
		n.proposes(withWorkerSpec(surging, "rootVolumeSize: 300"))
		n.reconciles(2)
		if _, detached := n.running(); detached != 1 || n.cordoned() > 0 {
			t.Errorf("%d workers are detached, %d are cordoned", detached, n.cordoned())
		}
	})
}

func TestAPausedCommitDoesNotCountAsBegun(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, small)
		n.commits(large, "paused")
		n.want.Policy.Paused = "it is Friday"
		n.reconciles(1)
		n.commits(small, "reverted")
		if n.reconciles(1); !n.known() {
			t.Error("drift would be taken for a part of the revert")
		}
	})
}

func TestAnUnapprovedCommitDoesNotMakeQuorateForgetAVolume(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		for _, deletion := range []bool{true, false} {
			n := recording(t, small)
			instance := n.instanceOf(masterIn("a"))
			volume := n.volumesOf(instance)[0]
			n.suspend(masterIn("a"), "Launch")
			n.terminate(instance)
			for range 5 {
				n.minute()
			}
			_, err := n.EC2.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: &volume})
			n.must(err)
			n.proposes(small)
			if n.want.Policy.Deletion = deletion; !deletion {
				n.want.Policy.Confirm = []string{n.awaitRequest(confirm.GiveUpLost)}
			}
			if n.reconciles(1); !n.last.Status.Reconcile.Gated {
				t.Errorf("deletion %t: %s", deletion, n.last.Status.SyncReason().String())
			}
			n.commits(small, "reverted")
			n.unapproved = false
			if n.reconciles(1); n.last.Status.SyncReason().Code != condition.EtcdVolumeLost {
				t.Errorf("deletion %t: after the revert: %s", deletion, n.last.Status.SyncReason().String())
			}
		}
	})
}

func TestSettingsThatAllowMoreNeedTheApprovalOfARoll(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		cautious := withAnnotation(small, "nodes", "drain-force-after: 2h")
		n := recording(t, cautious)
		forWorkers := func(annotation string) string { return withAnnotation(small, "nodes", annotation) }
		forAll := func(annotation string) string { return withAnnotation(cautious, "ha.example.com", annotation) }
		for name, c := range map[string]struct {
			manifest string
			risk     diff.Risk
		}{
			"downtime":              {whereDowntimeIsAllowed(cautious), diff.RiskQuorum},
			"an older snapshot":     {forAll("snapshot-max-age: 24h"), diff.RiskQuorum},
			"less time to recover":  {forAll("ready-within: 5m"), diff.RiskQuorum},
			"a roll to come":        {forAll(`roll-at: "2030-01-01T00:00:00Z"`), diff.RiskQuorum},
			"a shorter life":        {forWorkers("max-instance-age: 24h"), diff.RiskRolling},
			"an earlier force":      {forWorkers("drain-force-after: 5m"), diff.RiskRolling},
			"unmanaged pods":        {forWorkers(`drain-unmanaged: "true"`), diff.RiskRolling},
			"all workers at a time": {withWorkerSpec(cautious, "rollingUpdate: {maxUnavailable: 100%}"), diff.RiskRolling},
			"a later force":         {forWorkers("drain-force-after: 3h"), diff.RiskNothing},
			"no force":              {small, diff.RiskNothing},
			"a newer snapshot":      {forAll("snapshot-max-age: 10m"), diff.RiskNothing},
		} {
			n.commits(cautious, "approved")
			n.unapproved = false
			n.reconciles(1)
			n.proposes(c.manifest)
			n.reconciles(2)
			blocked := c.risk > diff.RiskNothing
			if r := n.last; r.Planned.Plan.Risk() != c.risk || r.Status.Reconcile.Gated != blocked || r.Status.Converged == blocked || r.Status.Operation.InFlight {
				t.Errorf("%s: the risk is %s, converged %t: %s", name, r.Planned.Plan.Risk(), r.Status.Converged, r.Status.SyncReason().String())
			}
			n.unapproved = false
			if n.reconciles(2); !n.well() || n.last.Planned.Plan.Risk() != diff.RiskNothing {
				t.Errorf("%s: after the approval the risk is %s: %s", name, n.last.Planned.Plan.Risk(), n.last.Status.SyncReason().String())
			}
		}
	})
}

func TestANodeIsRepairedWhileADeletionWaitsForApproval(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := recording(t, small)
		n.proposes(small)
		n.want.Policy.Deletion = true
		n.sim.region.KillInstance(n.instanceOf(masterIn("b")))
		n.until("its successor is up", time.Hour, func() bool { return strings.HasSuffix(n.sim.out(), "6 of 6 members up") })
		n.comesToRest(10 * time.Minute)
		n.sim.check(t, "us-east-1b")
	})
}
