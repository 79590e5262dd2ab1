//go:build integration

package scenario

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// These manifests change the image of the same cluster. newerImage results in template version 2, and newestImage in version 3.
var (
	newerImage  = strings.ReplaceAll(small, "server-20251001", "server-20260601")
	newestImage = strings.ReplaceAll(small, "server-20251001", "server-20260801")
)

// failBootsOfVersion returns a boot filter under which instances of a template version fail to boot. It affects the given
// templates, or else the first that launches this version. A group whose turn never came gives the number to the next commit.
func failBootsOfVersion(version int, templates ...string) func(awssim.Launch) bool {
	var first sync.Once

	return func(l awssim.Launch) bool {
		if l.Version != version {
			return true
		}

		first.Do(func() {
			if len(templates) == 0 {
				templates = []string{l.Template}
			}
		})
		return !slices.Contains(templates, l.Template)
	}
}

var allGroups = []string{controlPlaneGroup("a"), controlPlaneGroup("b"), controlPlaneGroup("c"), workers}

// wantVersions checks the [scenario.versions] of allGroups. A rollback from version 2 writes version 3.
func (n *scenario) wantVersions(want ...string) {
	n.Helper()
	if d := cmp.Diff(want, n.versions(allGroups...)); d != "" {
		n.Errorf("template versions (-want +got):\n%s", d)
	}
}

// isHalted reports whether the rollout has halted, and its automatic rollback has finished.
func (n *scenario) isHalted() bool {
	return n.last.Report.IsHaltedForAuthor() && !n.last.Report.Acted()
}

// groupMarks returns the marker tags of rollouts and repairs that the last reconcile saw on Auto Scaling groups.
func (n *scenario) groupMarks() map[topology.Ref]groupstatus.Marks {
	marks := maps.Clone(n.last.Planned.State.Facts.Marks)
	maps.DeleteFunc(marks, func(ref topology.Ref, _ groupstatus.Marks) bool { return ref.Kind != topology.KindAutoScalingGroup })
	return marks
}

func TestHaltPersistsAcrossCommitsUntilARetryIsConfirmed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(newerImage, "newer")
		n.until("the roll halts and steps back", 2*time.Hour, n.isHalted)
		retry := n.awaitRequest(confirm.Retry)
		n.sim.region.SetBootHook(nil)
		lost := n.sim.describeLosses()

		moreWorkers := strings.Replace(newerImage, "maxSize: 6", "maxSize: 9", 1)
		n.commitManifest(moreWorkers, "more workers")
		n.reconcileForMinutes(20)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		if size := *n.group(workers).MaxSize; size != 9 || n.sim.describeLosses() != lost || !n.isHalted() {
			t.Errorf("want maxSize 9 and the rollout still halted, got maxSize %d with %s: %s", size, n.sim.describeLosses(), n.last.Status.SyncReason().String())
		}

		n.commitManifest(withConfirmation(moreWorkers, retry), "retry")
		n.until("it rolls", 3*time.Hour, n.isConverged)
		n.wantVersions("4 [4]", "2 [2]", "2 [2]", "2 [2 2 2]")
		n.wantQuorum()
	})
}

// TestAnInstanceThatRecoversLateStays boots the instance after the rollout has halted.
func TestAnInstanceThatRecoversLateStays(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(newerImage, "newer")
		n.until("the roll halts", 2*time.Hour, func() bool { return n.hasReported("the rollout halts") })
		n.sim.region.SetBootHook(nil)
		n.sim.region.RebootInstance(n.instanceOf(controlPlaneGroup("a")))
		n.until("the group steps back, and its instance stays", time.Hour, func() bool { return n.hasReported("it recovered later, and stays on that version") })
		n.wantVersions("3 [2]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
	})
}

func TestTemplateThatFailsToLaunchHaltsAtTheFirstZone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if l.Version == 2 {
				return awssim.TypeNotInZone
			}
			return awssim.LaunchSucceeds
		})
		n.commitManifest(newerImage, "newer")
		n.until("the roll halts and steps back", 2*time.Hour, n.isHalted)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantReported("halted: the control plane in us-east-1a got no working instance from template version 2: Unsupported: us-east-1a has no t3.medium")
		if n.hasReported("did not recover") {
			t.Error("a launch that AWS refused is reported as a node that did not recover")
		}
		n.wantQuorum()
	})
}

func TestASecondZoneThatFailsLeavesTheFirstOnTheNewTemplate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2, controlPlaneGroup("b")))
		n.commitManifest(newerImage, "newer")
		n.until("the roll halts and steps back", 3*time.Hour, n.isHalted)
		n.wantVersions("2 [2]", "3 [3]", "1 [1]", "1 [1 1 1]")
		n.wantReported("halted: the control plane in us-east-1b did not recover")
		n.commitManifest(newestImage, "newest")
		n.until("the next commit rolls", 3*time.Hour, n.isConverged)
		n.wantVersions("3 [3]", "4 [4]", "2 [2]", "2 [2 2 2]")
		n.wantQuorum()
	})
}

// TestKilledRolloutStillHaltsAndRollsBack kills the service at mutating calls while a rollout starts, halts and rolls back.
func TestKilledRolloutStillHaltsAndRollsBack(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(newerImage, "newer")
		n.sim.region.ResetCalls()
		n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
			if !call.Mutating || call.N != point.at {
				return awssim.Proceed
			}
			n.process.killed.Store(true)
			return point.fate
		})
		restartUntilHalted := func() bool {
			if n.process.killed.Load() {
				n.sim.region.SetIntercept(nil)
				n.process = n.process.successor()
				return false
			}
			return n.isHalted()
		}
		n.until("the roll halts and steps back", 4*time.Hour, restartUntilHalted)
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
		return n.sim, nil
	})
}

// etcd-manager's settings are not reflected in the user data.
func TestBadEtcdManagerSettingsHaltAtTheFirstZoneAndRollBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		logging := func(level string) string {
			return strings.Replace(small, "  - name: main\n", "  - name: main\n    manager: {logLevel: "+level+"}\n", 1)
		}
		n := newScenario(t, small)
		n.process.usePlainKops(t, "us-east-1")
		n.commitManifest(logging("1"), "good")
		n.until("the instances boot from the store", 3*time.Hour, n.isConverged)
		wantStored := func(level string) {
			t.Helper()
			n.reconcile()
			for _, group := range topology.ControlPlaneGroups(n.last.Planned.State.Topology) {
				if files := fmt.Sprint(group.BootFiles); !strings.Contains(files, `"logLevel":`+level) {
					t.Errorf("boot files of %s have the wrong log level: %s", group.Name, files)
				}
			}
		}

		n.sim.region.SetBootHook(failBootsOfVersion(3))
		n.commitManifest(logging("2"), "bad")
		if n.reconcile(); n.last.Planned.Plan.Risk() != diff.RiskQuorum {
			t.Errorf("risk = %s, want quorum-affecting", n.last.Planned.Plan.Risk())
		}
		n.until("the roll halts and steps back", 2*time.Hour, n.isHalted)
		wantStored("1")

		n.commitManifest(logging("1"), "reverted")
		n.until("nothing is left to do", 10*time.Minute, n.isConverged)
		n.wantVersions("4 [4]", "2 [2]", "2 [2]", "2 [2 2 2]")

		n.commitManifest(logging("3"), "better")
		n.until("the control plane rolls", 3*time.Hour, n.isConverged)
		n.wantVersions("5 [5]", "3 [3]", "3 [3]", "2 [2 2 2]")
		wantStored("3")
		n.wantQuorum()
	})
}

func TestARollbackRestoresTheSharedBootFilesUntilTheHaltEnds(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		withAddon := func(name string) string {
			edited := strings.Replace(small, "\nspec:\n", "\nspec:\n  addons: [{manifest: 's3://addons/"+name+".yaml'}]\n", 1)
			return annotateCluster(edited, "drift", "report")
		}
		n := newScenario(t, small)
		n.process.usePlainKops(t, "us-east-1")
		for _, manifest := range []string{annotateCluster(small, "drift", "report"), withAddon("good")} {
			n.commitManifest(manifest, "good")
			n.until("the instances boot from the store", 3*time.Hour, n.isConverged)
		}
		wantStored := func(name string) {
			t.Helper()
			stored, err := n.sim.region.ReadObject("s3://" + stateBucket + "/" + clusterName + "/" + staticPod)
			if err != nil || !strings.Contains(string(stored), name+".yaml") {
				t.Errorf("the static pod is %s (%v), want the addon %s", stored, err, name)
			}
		}

		n.sim.region.SetBootHook(failBootsOfVersion(3))
		n.commitManifest(withAddon("bad"), "bad")
		n.until("the roll halts and steps back", 2*time.Hour, n.isHalted)
		n.reconcileForMinutes(10)
		wantStored("good")
		n.wantVersions("4 [4]", "2 [2]", "2 [2]", "2 [2 2 2]")

		// The restored file is no drift, which this cluster would only report.
		n.sim.region.SetBootHook(nil)
		n.commitManifest(withConfirmation(n.manifest, n.awaitRequest(confirm.Retry)), "retry")
		n.until("the control plane rolls", 3*time.Hour, n.isConverged)
		wantStored("bad")
		n.wantVersions("5 [5]", "3 [3]", "3 [3]", "2 [2 2 2]")
		n.wantQuorum()
	})
}

func TestAReleasedTemplateIsCheckedAgain(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(strings.Replace(large, "\nspec:\n", "\nspec:\n  rollingUpdate: {drainAndTerminate: false}\n", 1), "held")
		n.reconcileForMinutes(10)

		lost := n.sim.describeLosses()
		n.commitManifest(large, "released")
		n.reconcileForMinutes(1)
		n.sim.region.SetUnoffered(awssim.Offer{Type: "m5.large", Zone: "us-east-1a"})
		n.reconcileForMinutes(10)

		if got := n.sim.describeLosses(); got != lost || !n.last.Report.Halted() {
			t.Errorf("want a halt without a loss, got %s: %s", got, n.last.Report.Reason())
		}
	})
}

// kops writes the failed template without the digest of the etcd setup, so the desired template loses its own.
func TestKopsDoesNotEndAHalt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process.usePlainKops(t, "us-east-1")
		good := strings.Replace(small, "  - name: main\n", "  - name: main\n    manager: {logLevel: 1}\n", 1)
		n.commitManifest(good, "good")
		n.until("the instances boot from the store", 3*time.Hour, n.isConverged)

		zoneA := controlPlaneGroup("a")
		n.sim.region.SetBootHook(failBootsOfVersion(3))
		n.commitManifest(strings.ReplaceAll(good, "server-20251001", "server-20260601"), "bad")
		n.until("the roll halts and steps back", 2*time.Hour, n.isHalted)
		n.reconcileForMinutes(10)
		lost := n.sim.describeLosses()

		kops := newOperator(t, n.sim)
		_, err := kops.EC2.CreateLaunchTemplateVersion(t.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: &zoneA,
			SourceVersion:      new("3"),
			VersionDescription: new(""),
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "t3.medium"},
		})
		kops.must(err)
		n.reconcileForMinutes(10)

		if got := n.sim.describeLosses(); got != lost || !n.last.Report.Halted() {
			t.Errorf("want a halt without a further loss, got %s after %s: %s", got, lost, n.last.Report.Reason())
		}
	})
}
