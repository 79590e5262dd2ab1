package reconcile_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/awssim"
)

// TestFaultsEndHealthyOrWithASentence breaks one thing each, and lets the service look every minute.
func TestFaultsEndHealthyOrWithASentence(t *testing.T) {
	for _, c := range []struct {
		name   string
		breaks func(*scenario)
		// within is how long it may take until the cluster is well again, or until what was wrong has
		// been said; repair then takes the fault away where only people or AWS can.
		within time.Duration
		says   string
		mend   func(*scenario)
	}{
		{
			name:   "a control-plane node that somebody ended comes back by its group",
			breaks: func(n *scenario) { n.terminate(n.instanceOf(masterIn("b"))) },
			within: 10 * time.Minute,
		},
		{
			name: "volumes that hang on a dead instance are detached by force",
			breaks: func(n *scenario) {
				instance := n.instanceOf(masterIn("b"))
				for _, v := range n.volumesOf(instance) {
					n.sim.region.StickVolume(v)
				}
				n.terminate(instance)
			},
			within: 30 * time.Minute,
			says:   "volume/b.etcd-main.ha.example.com…is still attached to instance i-…which is terminated: it is detached by force, because the new instance i-…needs it",
		},
		{
			name: "a zone without room for the type is told, and comes back",
			breaks: func(n *scenario) {
				n.sim.region.SetLaunches(func(awssim.Launch) awssim.LaunchFate { return awssim.NoCapacity })
				n.terminate(n.instanceOf(masterIn("c")))
			},
			within: 10 * time.Minute,
			says:   "autoscaling-group/master-us-east-1c…has failed to launch instances for…InsufficientInstanceCapacity: AWS has no t3.medium in us-east-1c now…mixedInstancesPolicy",
			mend:   func(n *scenario) { n.sim.region.SetLaunches(nil) },
		},
		{
			name: "a quota that is used up is named",
			breaks: func(n *scenario) {
				n.sim.region.SetLaunches(func(awssim.Launch) awssim.LaunchFate { return awssim.NoVCPUs })
				n.terminate(n.instanceOf(workers))
			},
			within: 10 * time.Minute,
			says:   "autoscaling-group/nodes…VcpuLimitExceeded: the account may run 32 vCPUs of instances like t3.medium…Running On-Demand Standard",
			mend:   func(n *scenario) { n.sim.region.SetLaunches(nil) },
		},
		{
			name: "an image that was taken away is named with its field",
			breaks: func(n *scenario) {
				n.sim.region.SetLaunches(func(awssim.Launch) awssim.LaunchFate { return awssim.NoImage })
				n.terminate(n.instanceOf(masterIn("a")))
			},
			within: 10 * time.Minute,
			says:   "InvalidAMIID.NotFound: the image ami-…does not exist any more: change spec.image of InstanceGroup master-us-east-1a",
			mend:   func(n *scenario) { n.sim.region.SetLaunches(nil) },
		},
		{
			name:   "a zone that is down is waited for, and no other one is touched",
			breaks: func(n *scenario) { n.sim.region.ZoneDown("us-east-1b") },
			within: 40 * time.Minute,
			says:   "AWS reports that zone us-east-1b is down; no other zone is changed until its control-plane node recovers",
			mend: func(n *scenario) {
				for range 30 { // far longer than a control-plane node may take
					n.minute()
					n.reconcile()
				}
				n.sim.region.ZoneUp("us-east-1b")
			},
		},
		{
			name:   "a control-plane node that hangs is ended, and its group makes another",
			breaks: func(n *scenario) { n.sim.region.KillInstance(n.instanceOf(masterIn("b"))) },
			within: 40 * time.Minute,
			says:   "the control-plane node i-…in us-east-1b is unhealthy…, for more than 15 min; it is terminated, and autoscaling-group/master-us-east-1b",
		},
		{
			name: "a control-plane node that AWS cannot reach any more is ended even if its group may not",
			breaks: func(n *scenario) {
				n.suspend(masterIn("b"), "ReplaceUnhealthy")
				n.sim.region.KillInstance(n.instanceOf(masterIn("b")))
			},
			within: 40 * time.Minute,
			says:   "it is terminated, and",
		},
		{
			name: "a second instance in a row that hangs is left to people",
			breaks: func(n *scenario) {
				n.sim.region.SetBoots(func(l awssim.Launch) bool { return l.Zone != "us-east-1b" })
				n.sim.region.KillInstance(n.instanceOf(masterIn("b")))
			},
			within: 90 * time.Minute,
			says:   "two instances in a row did not recover in us-east-1b, i-…and now i-…Quorate has stopped replacing them: commit a fix, or terminate the instance",
			mend: func(n *scenario) {
				second := n.instanceOf(masterIn("b"))
				for range 60 {
					n.minute()
					n.reconcile()
				}
				if now := n.instanceOf(masterIn("b")); now != second {
					n.Errorf("a third instance was made, %s after %s", now, second)
				}
				n.sim.region.SetBoots(nil)
				n.terminate(second)
			},
		},
		{
			name: "a volume that hangs on an instance that runs is never taken from it",
			breaks: func(n *scenario) {
				instance := n.instanceOf(masterIn("b"))
				volumes := n.volumesOf(instance)
				n.stranger = n.instanceBeside(instance)
				n.sim.region.SetLaunches(func(awssim.Launch) awssim.LaunchFate { return awssim.NoCapacity })
				n.terminate(instance)
				n.minute()
				n.attach(volumes[0], n.stranger)
				n.sim.region.SetLaunches(nil)
			},
			within: 40 * time.Minute,
			says:   "which is running and may write to it: terminate that instance, or detach the volume by hand",
			mend: func(n *scenario) {
				for range 60 {
					n.minute()
					n.reconcile()
				}
				if len(n.volumesOf(n.stranger)) != 1 {
					n.Error("the volume was taken from an instance that runs")
				}
				n.terminate(n.stranger)
			},
		},
		{
			name: "a worker that never joins and fails its status checks is ended, and the next one joins",
			breaks: func(n *scenario) {
				n.life.answer = checksFail
				n.sim.region.SetBoots(firstBootsNot(1))
				n.terminate(n.instanceOf(workers))
			},
			within: 60 * time.Minute,
			says:   "instance i-…of autoscaling-group/nodes.ha.example.com did not join within 15 min (has no node in Kubernetes); it is terminated, and",
			mend:   func(*scenario) {},
		},
		{
			name: "a worker that never joins in the middle of a roll is left to people, and then the roll goes on",
			breaks: func(n *scenario) {
				first := firstBootsNot(1)
				n.commits(newer, "newer")
				n.until("a new worker works", 2*time.Hour, func() bool {
					return strings.Contains(n.versions(workers)[0][1:], "2") && len(n.strays()) == 0
				})
				n.sim.region.SetBoots(first)
			},
			within: 60 * time.Minute,
			says:   "has no node in Kubernetes; no other check confirms it…aws ec2 terminate-instances --instance-ids i-",
			mend: func(n *scenario) {
				stray := n.strays()
				if n.reconciles(20); len(stray) != 1 || !slices.Equal(stray, n.strays()) || n.last.Status.SyncReason().Code != condition.WorkerNotReady {
					n.Fatalf("%v became %v: %s", stray, n.strays(), n.last.Status.SyncReason().String())
				}
				n.terminate(stray[0])
			},
		},
		{
			name: "after three workers in a row people are told",
			breaks: func(n *scenario) {
				n.life.answer = checksFail
				n.sim.region.SetBoots(func(l awssim.Launch) bool { return l.Template != workers })
				n.terminate(n.instanceOf(workers))
			},
			within: 120 * time.Minute,
			says:   "never joined (has no node in Kubernetes), nor did 3 before it; Quorate has stopped replacing them",
			mend: func(n *scenario) {
				n.sim.region.SetBoots(nil)
				for _, id := range n.strays() {
					n.terminate(id)
				}
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				c.breaks(n)
				if c.mend != nil {
					n.until("it is told", c.within, func() bool { return n.heard(c.says) })
					c.mend(n)
				} else {
					n.minute() // or the first reconcile would find nothing amiss yet
					n.until("it is repaired", c.within, n.well)
				}
				n.until("the cluster is well", c.within, n.well)
				if c.says != "" {
					n.wantHeard(c.says)
				}
				n.wantQuorum()
			})
		})
	}
}

// paused is the manifest of a cluster that somebody paused.
func paused(manifest string) string {
	return strings.Replace(manifest, "metadata:\n  name: ha.example.com\n", "metadata:\n  name: ha.example.com\n  annotations: {quorate.dev/paused: \"the auditors are here\"}\n", 1)
}

func TestNothingBeginsWhileAClusterIsPaused(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		before := n.versions(masterIn("a"), masterIn("b"), masterIn("c"), workers)
		n.commits(paused(large), "large")
		if n.want.Policy.Paused == "" {
			t.Fatal("the manifest is not paused")
		}
		earlier := n.changes()
		for range 5 {
			n.reconcile()
			n.minute()
		}
		n.wantHeard("paused: the auditors are here")
		if calls := n.changes() - earlier; calls != 0 {
			t.Errorf("%d calls changed something", calls)
		}
		// What is down is repaired all the same.
		n.terminate(n.instanceOf(masterIn("b")))
		n.minute()
		n.until("the control-plane node has recovered", 10*time.Minute, func() bool {
			return len(n.group(masterIn("b")).Instances) == 1 && n.sim.members("main") == 3
		})
		if d := cmp.Diff(before, n.versions(masterIn("a"), masterIn("b"), masterIn("c"), workers)); d != "" {
			t.Errorf("versions moved (-want +got):\n%s", d)
		}
		n.commits(large, "go on")
		n.until("the roll is done", 2*time.Hour, n.well)
		n.wantQuorum()
	})
}

// TestAPauseWaitsForTheZoneInProgress pauses when the first zone has lost its instance.
func TestAPauseWaitsForTheZoneInProgress(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commits(large, "large")
		n.until("the first zone is in progress", time.Hour, func() bool { return slices.Contains([]string{"2 []", "2 [2]"}, n.versions(masterIn("a"))[0]) })
		n.commits(paused(large), "pause")
		n.until("it has recovered", 30*time.Minute, func() bool { return n.versions(masterIn("a"))[0] == "2 [2]" && n.sim.members("main") == 3 })
		for range 10 {
			n.minute()
			n.reconcile()
		}
		if got := n.versions(masterIn("a"), masterIn("b"), masterIn("c")); !slices.Equal(got, []string{"2 [2]", "1 [1]", "1 [1]"}) {
			t.Errorf("the zones run %v", got)
		}
		n.wantHeard("paused: the auditors are here")
		n.commits(large, "go on")
		n.until("the roll is done", 2*time.Hour, n.well)
		n.wantQuorum()
	})
}

// checksFail has EC2 answer that the status checks of every instance fail, before any group has noticed.
func checksFail(body string) string {
	if !strings.Contains(body, "<DescribeInstanceStatusResponse") {
		return body
	}
	return strings.ReplaceAll(body, "<status>ok</status>", "<status>impaired</status>")
}

// firstBootsNot lets that many workers come up with nothing on them.
func firstBootsNot(count int) func(awssim.Launch) bool {
	dead := map[string]bool{}
	return func(l awssim.Launch) bool {
		if l.Template == workers && len(dead) < count {
			dead[l.Instance] = true
		}
		return !dead[l.Instance]
	}
}

// TestNoControlPlaneNodeIsEndedWhileAnotherOneIsAway breaks two at once, which no repair of one may make worse.
func TestNoControlPlaneNodeIsEndedWhileAnotherOneIsAway(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		a, b := n.instanceOf(masterIn("a")), n.instanceOf(masterIn("b"))
		n.sim.region.KillInstance(a)
		n.sim.region.KillInstance(b)
		for range 60 {
			n.minute()
			n.reconcile()
		}
		if nowA, nowB := n.instanceOf(masterIn("a")), n.instanceOf(masterIn("b")); nowA != a || nowB != b {
			t.Errorf("%s and %s were ended while both were away", a, b)
		}
		n.wantHeard("a repair waits for that: …it is terminated, and")
		n.sim.region.RebootInstance(b)
		n.until("the other one is repaired", time.Hour, n.well)
		if n.instanceOf(masterIn("a")) == a || n.instanceOf(masterIn("b")) != b {
			t.Error("the one that hangs was not ended, or the one that came back was")
		}
	})
}

func TestABugInAStepFailsThatStepAndNotTheProcess(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.life.answer = func(body string) string {
			if strings.Contains(body, "<CreateLaunchTemplateVersionResponse") {
				panic("a bug")
			}
			return body
		}
		n.commits(large, "large")
		if n.reconcile(); n.last.Status.SyncReason().Code != condition.ReconcileCrashed {
			t.Errorf("the reconcile came to: %s", n.last.Status.SyncReason().String())
		}
		n.life.answer = nil
		n.until("the roll ends", time.Hour, n.well)
	})
}
