package reconcile_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

var twoWorkers = strings.Replace(sixWorkers, sixNodes, "minSize: 1\n  maxSize: 2\n", 1)

// onSpot asks for spot instances in the groups of a role.
func onSpot(manifest, role string) string {
	return strings.ReplaceAll(manifest, "  role: "+role+"\n", "  role: "+role+"\n  mixedInstancesPolicy: {instances: [t3.medium], onDemandAboveBase: 0}\n")
}

func (n *scenario) reconciles(minutes int) {
	for range minutes {
		n.minute()
		n.reconcile()
	}
}

func (g *sim) change(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

// Rules that block a plan pause it in the same way.
func TestAPausedGroupDoesNotShrink(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, sixWorkers)
		n.commits(twoWorkers, "fewer")
		n.want.Policy.Paused = "it is Friday"
		n.reconciles(3)
		if g := n.group(workers); len(g.Instances) != 6 || aws.ToInt32(g.MinSize) != 6 || len(g.SuspendedProcesses) > 0 {
			t.Errorf("%d instances, minSize %d, %d processes suspended", len(g.Instances), aws.ToInt32(g.MinSize), len(g.SuspendedProcesses))
		}
		n.want.Policy.Paused = ""
		n.reconciles(1)
		n.want.Policy.Paused = "it is Friday again"
		n.reconciles(6)
		if attached, _ := n.running(); attached != 5 {
			t.Errorf("%d workers run, after one had begun to go", attached)
		}
	})
}

func TestAWorkerThatNoPlanEndsAnyMoreIsUncordoned(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		worker := aws.ToString(n.group(workers).Instances[0].InstanceId)
		n.sim.change(func() { n.sim.draining[worker] = time.Now() })
		n.reconciles(1)
		if nodes, _ := n.sim.Nodes(t.Context()); !nodes[worker].Schedulable {
			t.Errorf("%s is still cordoned", worker)
		}
	})
}

func TestAnOldWorkerIsNotEndedOnTheWordOfKubernetesAlone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		advance(2 * time.Hour)
		worker := n.instanceOf(workers)
		n.sim.change(func() { n.sim.nodeless = worker })
		for range 4 {
			n.reconcile()
			advance(time.Hour)
		}
		if zones := n.zones(); len(zones) != 3 || n.instanceOf(workers) != worker {
			t.Errorf("it was ended: %s", n.said)
		}
		n.wantHeard("no other check confirms it…aws ec2 terminate-instances --instance-ids " + worker)
	})
}

func TestANewWorkerIsEndedOnTheWordOfTwoAndAgainstNone(t *testing.T) {
	for name, c := range map[string]struct{ nodeless, outside, pending, impaired, ended bool }{
		"Kubernetes alone":                         {nodeless: true},
		"Kubernetes and EC2":                       {nodeless: true, impaired: true, ended: true},
		"Kubernetes and Auto Scaling":              {nodeless: true, pending: true, ended: true},
		"Auto Scaling alone, without Kubernetes":   {outside: true, pending: true},
		"Auto Scaling and EC2, without Kubernetes": {outside: true, pending: true, impaired: true, ended: true},
		"Auto Scaling and EC2, of a ready node":    {pending: true, impaired: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				worker := n.instanceOf(workers)
				state := regexp.MustCompile(`(?s)(<InstanceId>` + worker + `</InstanceId>.*?<LifecycleState>)\w+`)
				n.outside, n.life.answer = c.outside, func(body string) string {
					if c.pending {
						body = state.ReplaceAllString(body, "${1}Pending:Wait")
					}
					if c.impaired {
						body = checksFail(body)
					}
					return body
				}
				if c.nodeless {
					n.sim.change(func() { n.sim.nodeless = worker })
				}
				advance(20 * time.Minute)
				n.reconciles(3)
				first := n.group(workers).Instances[0]
				if ended := aws.ToString(first.InstanceId) != worker || first.LifecycleState != "InService"; ended != c.ended {
					t.Errorf("ended: %t; it was said: %s", ended, n.said)
				}
				if !c.ended {
					n.wantHeard("aws ec2 terminate-instances --instance-ids " + worker)
				}
			})
		})
	}
}

func TestAWorkerThatWasReadyForAMomentIsDrainedBeforeItIsEnded(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		worker := n.instanceOf(workers)
		gone := func() (gone bool) {
			n.sim.change(func() { gone = !n.sim.workers[worker] })
			return gone
		}
		n.sim.change(func() { n.sim.unready, n.sim.budget = worker, true })
		n.life.answer = checksFail
		advance(20 * time.Minute)
		if n.reconciles(3); gone() {
			t.Fatalf("it was ended with a pod that may not go: %s", n.said)
		}
		n.wantHeard("did not join…is being drained")
		n.sim.change(func() { n.sim.budget = false })
		n.until("it is ended", 10*time.Minute, gone)
	})
}

func TestAWSIsNotLeftToReplaceRunningInstancesBySpotInstances(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		for role, want := range map[string]condition.Code{"Master": condition.SpotControlPlane, "Node": condition.SpotShareChanged} {
			n.commits(onSpot(small, role), "spot")
			n.reconciles(1)
			if got := n.last.Status.SyncReason().Code; got != want || slices.ContainsFunc(allGroups, func(g string) bool { return n.group(g).MixedInstancesPolicy != nil }) {
				t.Errorf("%s: %s: %s", role, got, n.last.Status.SyncReason().String())
			}
		}
	})
}

func TestARefusedCommitDoesNotLeaveAZoneOutOfService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(masterIn("a"))
		n.commits(large, "large")
		n.until("the first instance leaves", 10*time.Minute, func() bool { return n.tagsOf(instance)[topology.TagLeaving] != "" })
		n.commits(onSpot(large, "Node"), "refused")
		n.until("nothing is left to do", 30*time.Minute, func() bool { return n.idle() })
		if states := n.targets(instance); !slices.Equal(states, []string{"healthy"}) {
			t.Errorf("its targets are %v", states)
		}
		n.sim.check(t)
	})
}

func TestARefusedCommitDoesNotKeepABadTemplateFromSteppingBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(newer, "newer")
		n.until("the first instance has ended", time.Hour, func() bool { return strings.HasPrefix(n.sim.out(), "us-east-1a taken out") })
		n.commits(onSpot(newer, "Node"), "refused")
		n.until("nothing is left to do", 2*time.Hour, func() bool { return !n.last.Status.Operation.InFlight })
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
		n.commits(onSpot(newest, "Node"), "refused again")
		if n.reconciles(2); !n.last.Report.Halted {
			t.Error("a refused commit lifted the halt")
		}
	})
}

func TestAStepThatKeepsFailingDoesNotLeaveAZoneOutOfService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(masterIn("a"))
		n.sim.change(func() { n.sim.budget = true })
		n.commits(newer, "newer")
		n.until("the first node is drained", 10*time.Minute, func() bool { return n.cordoned() > 0 })
		n.sim.region.SetIntercept(func(c awssim.Call) awssim.Fate {
			if c.Operation == "CreateLaunchTemplateVersion" && !strings.Contains(string(c.Body), "DryRun=true") {
				return awssim.Deny
			}
			return awssim.Proceed
		})
		n.commits(newest, "newest")
		n.reconciles(3)
		if states := n.targets(instance); !slices.Equal(states, []string{"healthy"}) || n.cordoned() > 0 {
			t.Errorf("its targets are %v, and %d nodes are cordoned: %s", states, n.cordoned(), n.last.Status.SyncReason().String())
		}
		n.sim.region.SetIntercept(nil)
		n.sim.change(func() { n.sim.budget = false })
		n.until("the roll is done", 3*time.Hour, n.well)
		n.wantQuorum()
	})
}
