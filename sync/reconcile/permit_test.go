package reconcile_test

import (
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

var allLarge = strings.ReplaceAll(small, "t3.medium", "m5.large")

func pausedStore(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("ETag", `"1"`)
	_, _ = io.WriteString(w, `{"pause": {"reason": "incident", "by": "ada"}}`)
}

func unreadableStore(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
}

func moreWorkers(manifest string) string {
	return strings.Replace(manifest, "minSize: 3\n  maxSize: 6\n", "minSize: 8\n  maxSize: 12\n", 1)
}

// loseCapacity terminates the instances of groups, which cannot launch the first version of their template any more.
func (n *scenario) loseCapacity(groups ...string) {
	n.sim.region.SetLaunches(func(l awssim.Launch) awssim.LaunchFate {
		if l.Version == 1 && slices.Contains(groups, l.Template) {
			return awssim.TypeNotInZone
		}
		return awssim.Launches
	})
	for _, group := range groups {
		for _, i := range n.group(group).Instances {
			n.terminate(*i.InstanceId)
		}
	}
	for range 10 {
		n.minute()
	}
}

func (n *scenario) waitsFor(code condition.Code) bool {
	return slices.ContainsFunc(n.last.Report.WaitReasons(), func(c condition.Condition) bool { return c.Code == code })
}

func TestEmptyGroupsAreRepinnedWithoutTheGate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.loseCapacity(masterIn("a"), masterIn("b"), workers)
		survivor := n.instanceOf(masterIn("c"))

		n.commits(paused(allLarge), "paused")
		n.reconciles(2)
		n.wantVersions("1 []", "1 []", "1 [1]", "1 []")

		n.commits(allLarge, "another type")
		n.reconcile()
		for _, group := range []string{masterIn("a"), masterIn("b"), workers} {
			if version := *n.group(group).LaunchTemplate.Version; version == "1" {
				t.Errorf("%s still has version %s: %s", group, version, n.last.Status.SyncReason().String())
			}
		}
		if got := n.versions(masterIn("c"))[0]; got != "1 [1]" || n.instanceOf(masterIn("c")) != survivor {
			t.Errorf("the last control-plane node was touched: %s", got)
		}
		n.until("the rollout completes", 2*time.Hour, n.well)
	})
}

func TestALostInstanceIsReplacedFromTheTemplateThatWorks(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.loseCapacity(masterIn("a"), masterIn("b"))
		n.sim.region.SetLaunches(func(l awssim.Launch) awssim.LaunchFate { return awssim.Launches })
		for range 10 {
			n.minute()
		}
		n.terminate(n.instanceOf(masterIn("a")))
		n.terminate(n.instanceOf(masterIn("b")))
		n.commits(large, "large")
		n.reconcile()
		for _, zone := range []string{"a", "b"} {
			if version := *n.group(masterIn(zone)).LaunchTemplate.Version; version != "1" {
				t.Errorf("zone %s was moved to the unproven version %s", zone, version)
			}
		}
	})
}

func TestWorkersAreAddedWhileTheGateIsClosed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetLaunches(func(l awssim.Launch) awssim.LaunchFate {
			if l.Template == masterIn("c") {
				return awssim.TypeNotInZone
			}
			return awssim.Launches
		})
		n.terminate(n.instanceOf(masterIn("c")))
		n.suspend(masterIn("b"), "Terminate") // drift that needs the gate
		n.commits(allLarge, "roll everything")
		n.reconciles(3)

		newGroup := strings.ReplaceAll(allLarge[strings.LastIndex(allLarge, "---\n"):], ": nodes\n", ": extra\n")
		urgent := moreWorkers(allLarge) + newGroup
		n.proposes(urgent)
		n.reconcile()
		n.unapproved, n.life.latePause = false, pausedStore
		n.commits(moreWorkers(allLarge), "more workers")
		n.reconcile()
		n.wantSizes(3, 3, 6)

		n.life.latePause = unreadableStore // adding capacity is no disruption
		n.commits(urgent, "more workers, and another group")
		n.reconcile()
		n.wantSizes(8, 8, 12)
		if i := slices.IndexFunc(n.last.Report.Outcomes, func(o apply.Outcome) bool {
			return o.Ref.Name == workers && o.RequestCount == 1 && !o.BlockedBy.IsZero()
		}); i < 0 || !n.last.Report.Outcomes[i].Acted {
			t.Errorf("the report does not show the new size: %+v", n.last.Report.Outcomes)
		}
		n.reconciles(5)
		if got := n.versions(masterIn("a"), masterIn("b"), workers, "extra.ha.example.com"); !slices.Equal(got, []string{"1 [1]", "1 [1]", "1 [1 1 1 1 1 1 1 1]", "1 [1 1 1]"}) {
			t.Errorf("the groups run %v", got)
		}
		n.wantQuorum()
	})
}

func TestGatedSettingsChangeInOneZoneAtATime(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		zones := []string{"a", "b", "c"}
		for _, zone := range zones {
			n.did(n.AutoScaling.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: new(masterIn(zone)), CapacityRebalance: new(true)}))
		}
		drifted := func() int {
			return len(slices.DeleteFunc(slices.Clone(zones), func(zone string) bool { return !*n.group(masterIn(zone)).CapacityRebalance }))
		}
		if n.reconcile(); drifted() != 2 {
			t.Fatalf("%d groups are left after one reconcile: %s", drifted(), n.last.Status.SyncReason().String())
		}
		n.cutOff("a")
		if n.reconciles(3); drifted() != 2 || !n.waitsFor(condition.ChangeGated) {
			t.Fatalf("%d groups are left while a member is unknown: %s", drifted(), n.last.Status.SyncReason().String())
		}
		n.cutOff()
		n.until("all groups are corrected", 10*time.Minute, n.well)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}

func TestNoEtcdMemberIsAddedToADegradedCluster(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.loseCapacity(masterIn("c"))
		five := small
		for _, zone := range []string{"a", "b"} {
			name := "master-us-east-1" + zone
			member := "    - name: " + zone + "\n      instanceGroup: " + name + "\n      encryptedVolume: true\n"
			five = strings.ReplaceAll(five, member, member+strings.ReplaceAll(member, zone+"\n", zone+"2\n"))
			for document := range strings.SplitSeq(small, "---\n") {
				if strings.Contains(document, "  name: "+name+"\n") {
					five += "---\n" + strings.ReplaceAll(document, name, name+"2")
				}
			}
		}
		n.commits(five, "five members")
		n.reconciles(3)
		if made := n.life.calls.ByOperation(); n.last.Report.MainCondition().Code != condition.EtcdGrowthGated || made["CreateVolume"]+made["CreateAutoScalingGroup"] > 0 {
			t.Errorf("%d volumes and %d groups were created: %s", made["CreateVolume"], made["CreateAutoScalingGroup"], n.last.Status.SyncReason().String())
		}
		n.commits(large, "the remedy: revert, and another type")
		n.until("the cluster recovers", 2*time.Hour, n.well)
		n.wantQuorum()
	})
}

// The reconcile does not know of the pause: only the check before each disruption does.
func TestAPauseDuringAReconcileStopsTheNextDisruption(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]http.HandlerFunc{"paused": pausedStore, "the store cannot be read": unreadableStore} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.commits(allLarge, "roll everything")
				n.sim.budget = true
				n.until("a node is being drained", time.Hour, func() bool { return n.cordoned() > 0 })
				n.life.latePause, n.sim.budget = stop, false
				n.reconciles(20)
				n.wantVersions("2 [2]", "1 [1]", "1 [1]", "1 [1 1 1]")

				n.life.latePause = nil
				n.until("the workers are next", 2*time.Hour, func() bool { return n.versions(masterIn("b"))[0] != "1 [1]" && n.versions(masterIn("c"))[0] == "2 [2]" })
				n.life.latePause = stop
				n.reconciles(20)
				n.wantVersions("2 [2]", "2 [2]", "2 [2]", "1 [1 1 1]")

				n.life.latePause, n.sim.budget = nil, true
				cordoned := n.cordoned()
				n.until("a worker is being drained", time.Hour, func() bool { return n.cordoned() > cordoned })
				n.life.latePause, n.sim.budget = stop, false
				terminated := n.terminations()
				if n.reconciles(20); n.terminations() != terminated+1 {
					t.Errorf("%d workers were terminated, want only the drained one", n.terminations()-terminated)
				}

				n.commits(strings.Replace(allLarge, "  name: ha.example.com\n", "  name: ha.example.com\n  annotations:\n    quorate.dev/deletion: ha.example.com\n", 1), "delete")
				n.sim.region.SetIntercept(func(call awssim.Call) awssim.Fate {
					recordsDeletion := call.Operation == "PutObject" ||
						call.Operation == "CreateTags" && strings.Contains(string(call.Body), url.QueryEscape(topology.TagApplied))
					if awsapi.IsMutating(call.Operation) && !recordsDeletion {
						t.Errorf("the teardown called %s", call.Operation)
					}
					return awssim.Proceed
				})
				if n.reconciles(3); !n.last.Planned.Plan.IsTeardown() {
					t.Fatalf("no teardown is planned: %s", n.last.Status.SyncReason().String())
				}
				n.sim.region.SetIntercept(nil)
				n.wantQuorum()
			})
		})
	}
}

func (n *scenario) terminations() int {
	calls := n.life.calls.ByOperation()
	return calls["TerminateInstances"] + calls["TerminateInstanceInAutoScalingGroup"]
}
