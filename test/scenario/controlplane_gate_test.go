//go:build integration

package scenario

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
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

var allLarge = strings.ReplaceAll(small, "t3.medium", "m5.large")

func servePause(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("ETag", `"1"`)
	_, _ = io.WriteString(w, `{"pause": {"reason": "incident", "by": "ada"}}`)
}

func moreWorkers(manifest string) string {
	return strings.Replace(manifest, "minSize: 3\n  maxSize: 6\n", "minSize: 8\n  maxSize: 12\n", 1)
}

// loseCapacity terminates the instances of the groups, and makes launches from version 1 of their templates fail.
func (n *scenario) loseCapacity(groups ...string) {
	n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
		if l.Version == 1 && slices.Contains(groups, l.Template) {
			return awssim.TypeNotInZone
		}
		return awssim.LaunchSucceeds
	})
	for _, group := range groups {
		for _, i := range n.group(group).Instances {
			n.terminate(*i.InstanceId)
		}
	}
	for range 10 {
		n.advanceMinute()
	}
}

func (n *scenario) isWaitingFor(code condition.MessageID) bool {
	return slices.ContainsFunc(n.last.Report.WaitReasons(), func(c condition.Condition) bool { return c.MessageID == code })
}

func TestEmptyGroupsGetTheirTemplateWithoutTheGate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.loseCapacity(controlPlaneGroup("a"), controlPlaneGroup("b"), workers)
		survivor := n.instanceOf(controlPlaneGroup("c"))

		n.commitManifest(withPause(allLarge), "paused")
		n.reconcileForMinutes(2)
		n.wantVersions("1 []", "1 []", "1 [1]", "1 []")

		n.commitManifest(allLarge, "another type")
		n.reconcile()
		for _, group := range []string{controlPlaneGroup("a"), controlPlaneGroup("b"), workers} {
			if version := *n.group(group).LaunchTemplate.Version; version == "1" {
				t.Errorf("%s still has version %s: %s", group, version, n.last.Status.SyncReason().String())
			}
		}
		if got := n.versions(controlPlaneGroup("c"))[0]; got != "1 [1]" || n.instanceOf(controlPlaneGroup("c")) != survivor {
			t.Errorf("the last control-plane node or its group was changed; versions: %s", got)
		}
		n.until("the rollout completes", 2*time.Hour, n.isConverged)
	})
}

func TestALostInstanceIsReplacedFromTheTemplateThatWorks(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.loseCapacity(controlPlaneGroup("a"), controlPlaneGroup("b"))
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome { return awssim.LaunchSucceeds })
		for range 10 {
			n.advanceMinute()
		}
		n.terminate(n.instanceOf(controlPlaneGroup("a")))
		n.terminate(n.instanceOf(controlPlaneGroup("b")))
		n.commitManifest(large, "large")
		n.reconcile()
		for _, zone := range []string{"a", "b"} {
			if version := n.versions(controlPlaneGroup(zone))[0]; !strings.HasPrefix(version, "1 ") {
				t.Errorf("zone %s was moved to the unproven version %s", zone, version)
			}
		}
	})
}

func TestWorkersAreAddedWhileTheGateIsClosed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if l.Template == controlPlaneGroup("c") {
				return awssim.TypeNotInZone
			}
			return awssim.LaunchSucceeds
		})
		n.terminate(n.instanceOf(controlPlaneGroup("c")))
		n.suspend(controlPlaneGroup("b"), "Terminate") // drift that needs the gate
		n.commitManifest(allLarge, "roll everything")
		n.reconcileForMinutes(3)

		newGroup := strings.ReplaceAll(allLarge[strings.LastIndex(allLarge, "---\n"):], ": nodes\n", ": extra\n")
		urgent := moreWorkers(allLarge) + newGroup
		n.process.latePause = servePause
		n.commitManifest(moreWorkers(allLarge), "more workers")
		n.reconcile()
		n.wantSizes(3, 3, 6)

		n.process.latePause = serveAccessDenied // adding capacity is not a disruption
		n.commitManifest(urgent, "more workers, and another group")
		n.reconcile()
		n.wantSizes(8, 8, 12)
		if i := slices.IndexFunc(n.last.Report.Outcomes, func(o apply.Outcome) bool {
			return o.Ref.Name == workers && o.RequestCount > 0 && o.State == apply.Waiting
		}); i < 0 || !n.last.Report.Outcomes[i].Acted {
			t.Errorf("the report does not show the new size: %+v", n.last.Report.Outcomes)
		}
		n.reconcileForMinutes(5)
		if got := n.versions(controlPlaneGroup("a"), controlPlaneGroup("b"), workers, "extra.ha.example.com"); !slices.Equal(got, []string{"1 [1]", "1 [1]", "2 [1 1 1 2 2 2 2 2]", "1 [1 1 1]"}) {
			t.Errorf("template versions = %v, want the new group, 5 more workers with the new template, and no node replaced", got)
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
			n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: new(controlPlaneGroup(zone)), CapacityRebalance: new(true)}))
		}
		drifted := func() int {
			return len(slices.DeleteFunc(slices.Clone(zones), func(zone string) bool { return !*n.group(controlPlaneGroup(zone)).CapacityRebalance }))
		}
		if n.reconcile(); drifted() != 2 {
			t.Fatalf("%d groups have drift after one reconcile, want 2: %s", drifted(), n.last.Status.SyncReason().String())
		}
		n.setUnreachableZones("a")
		if n.reconcileForMinutes(3); drifted() != 2 || !n.isWaitingFor(condition.ChangeGated) {
			t.Fatalf("%d groups have drift while a member is unreachable, want 2 and ChangeGated: %s", drifted(), n.last.Status.SyncReason().String())
		}
		n.setUnreachableZones()
		n.until("all groups are corrected", 10*time.Minute, n.isConverged)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}

func TestNoEtcdMemberIsAddedToADegradedCluster(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.loseCapacity(controlPlaneGroup("c"))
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
		n.commitManifest(five, "five members")
		n.reconcileForMinutes(3)
		if made := n.process.calls.ByOperation(); !n.last.Report.MainCondition().Is(condition.EtcdGrowthGated) || made["CreateVolume"]+made["CreateAutoScalingGroup"] > 0 {
			t.Errorf("want EtcdGrowthGated and nothing created, got %d volumes and %d groups: %s", made["CreateVolume"], made["CreateAutoScalingGroup"], n.last.Status.SyncReason().String())
		}
		n.commitManifest(large, "the remedy: revert, and another type")
		n.until("the cluster recovers", 2*time.Hour, n.isConverged)
		n.wantQuorum()
	})
}

// The planner does not see the pause. Only the check before each disruption does.
func TestAPauseDuringAReconcileStopsTheNextDisruption(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]http.HandlerFunc{"paused": servePause, "the store cannot be read": serveAccessDenied} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.commitManifest(allLarge, "roll everything")
				n.sim.blockDrains()
				n.until("a node is being drained", time.Hour, func() bool { return n.countCordoned() > 0 })
				n.process.latePause = stop
				n.sim.unblockDrains()
				n.reconcileForMinutes(20)
				n.wantVersions("2 [2]", "1 [1]", "1 [1]", "1 [1 1 1]")

				n.process.latePause = nil
				n.until("the workers are next", 2*time.Hour, func() bool {
					return n.versions(controlPlaneGroup("b"))[0] != "1 [1]" && n.versions(controlPlaneGroup("c"))[0] == "2 [2]"
				})
				n.process.latePause = stop
				n.reconcileForMinutes(20)
				n.wantVersions("2 [2]", "2 [2]", "2 [2]", "1 [1 1 1]")

				n.process.latePause = nil
				n.sim.blockDrains()
				cordoned := n.countCordoned()
				n.until("a worker is being drained", time.Hour, func() bool { return n.countCordoned() > cordoned })
				n.process.latePause = stop
				n.sim.unblockDrains()
				terminated := n.countTerminations()
				if n.reconcileForMinutes(20); n.countTerminations() != terminated+1 {
					t.Errorf("%d workers were terminated, want only the drained one", n.countTerminations()-terminated)
				}

				n.commitManifest(strings.Replace(allLarge, "  name: ha.example.com\n", "  name: ha.example.com\n  annotations:\n    quorate.dev/deletion: ha.example.com\n", 1), "delete")
				n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
					recordsDeletion := call.Operation == "PutObject" ||
						call.Operation == "CreateTags" && strings.Contains(string(call.Body), url.QueryEscape(topology.TagApplied))
					if awscall.IsMutating(call.Operation) && !recordsDeletion {
						t.Errorf("the teardown called %s", call.Operation)
					}
					return awssim.Proceed
				})
				if n.reconcileForMinutes(3); !n.last.Planned.Plan.IsTeardown() {
					t.Fatalf("no teardown is planned: %s", n.last.Status.SyncReason().String())
				}
				n.sim.region.SetIntercept(nil)
				n.wantQuorum()
			})
		})
	}
}

func (n *scenario) countTerminations() int {
	calls := n.process.calls.ByOperation()
	return calls["TerminateInstances"] + calls["TerminateInstanceInAutoScalingGroup"]
}
