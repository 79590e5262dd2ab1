//go:build integration

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// wantAtRest checks that the groups are as kops leaves them.
func (n *scenario) wantAtRest() {
	n.Helper()
	for _, name := range allGroups {
		if g := discovery.GroupOf(n.group(name)); g.Version != topology.LatestVersion || g.Marks.IsSet() {
			n.Errorf("%s launches version %s and has the tags %v, want $Latest and none", name, g.Version, g.Marks)
		}
	}
}

func TestCanceledLaunchesRollBackAndARevertEndsTheHalt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.wantAtRest()
		n.sim.region.SetLaunchHook(func(l awssim.Launch) awssim.LaunchOutcome {
			if l.Version == 2 {
				return awssim.DiesWhilePending
			}
			return awssim.LaunchSucceeds
		})
		n.commitManifest(newerImage, "an image with a foreign key")
		n.until("it has rolled back", time.Hour, n.isHalted)
		n.wantReported("became unhealthy while waiting")
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")

		n.commitManifest(small, "revert")
		n.until("the revert is applied", time.Hour, n.isApplied)
		n.wantAtRest()
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
		n.wantQuorum()
	})
}

func TestDetachingInstancesCountAsSurge(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.mustCall(n.AutoScaling.AttachLoadBalancerTargetGroups(t.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{
			AutoScalingGroupName: new(workers), TargetGroupARNs: []string{n.createUnhealthyTargetGroup()},
		}))

		// kops rolling-update was interrupted after its first step.
		detached := []string{n.instanceOf(workers)}
		n.mustCall(n.EC2.CreateTags(t.Context(), &ec2.CreateTagsInput{
			Resources: detached,
			Tags:      []ec2types.Tag{{Key: new(topology.TagDetachedFrom), Value: new(workers)}},
		}))
		n.mustCall(n.AutoScaling.DetachInstances(t.Context(), &autoscaling.DetachInstancesInput{
			AutoScalingGroupName:           new(workers),
			InstanceIds:                    detached,
			ShouldDecrementDesiredCapacity: new(false),
		}))

		n.commitManifest(largerWorkers, "larger")
		size := *n.group(workers).DesiredCapacity

		// Only the canary may exceed maxSurge.
		n.until("the canary is launched", time.Hour, func() bool { return *n.group(workers).DesiredCapacity == size+1 })
		n.until("the first old worker is gone", time.Hour, func() bool { return *n.group(workers).DesiredCapacity == size })
		n.until("it is applied", 4*time.Hour, func() bool {
			_, detached := n.countWorkers()
			if desired := *n.group(workers).DesiredCapacity; desired != size && detached > 0 {
				t.Fatalf("the desired capacity is %d beside a detached instance, want %d with maxSurge 1", desired, size)
			}
			return n.isApplied()
		})
		n.wantAtRest()
	})
}

func TestAFixReachesTwoDeadNodes(t *testing.T) {
	t.Parallel()
	for name, holdVolumes := range map[string]bool{"they hold no volume": false, "they hold their volumes": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.sim.region.SetBootHook(failBootsOfVersion(1, controlPlaneGroup("a"), controlPlaneGroup("b")))
				for _, group := range allGroups[:2] {
					volumes := n.volumesOf(n.instanceOf(group))
					n.terminate(n.instanceOf(group))
					advance(10 * time.Minute)
					if holdVolumes {
						n.mustCall(n.EC2.AttachVolume(t.Context(), &ec2.AttachVolumeInput{VolumeId: &volumes[0], InstanceId: new(n.instanceOf(group)), Device: new("/dev/xvdu")}))
					}
				}
				before := n.controlPlaneInstances()
				n.commitManifest(large, "a template that boots")
				if holdVolumes {
					n.reconcileForMinutes(30)
					if !slices.Equal(before, n.controlPlaneInstances()) {
						t.Fatal("an instance with an etcd volume was replaced without quorum or a confirmation")
					}
					id := n.awaitRequest(confirm.ReplaceNode)
					n.wantReported(id)
					n.commitManifest(withConfirmation(large, id), "confirm")
				}
				n.until("the plan that replaces a dead node does not wait for quorum", time.Hour, func() bool {
					plan := n.last.Planned.Render()
					isBlocked := strings.Contains(fmt.Sprint(render.Summarize(plan).Rows), "Blockers")
					return plan.Rollout.QuorumLost && !isBlocked
				})
				n.until("all members are up", time.Hour, func() bool { return strings.Contains(n.sim.describeLosses(), "6 of 6") })
				if n.controlPlaneInstances()[2] != before[2] {
					t.Error("the last working node was replaced first")
				}
				n.until("it is applied", 2*time.Hour, n.isApplied)
				n.wantVersions("2 [2]", "2 [2]", "2 [2]", "1 [1 1 1]")
				n.wantAtRest()
			})
		})
	}
}

func TestARestoreStartsOnlyTheTemplateOfItsCommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		n.commitManifest(withRestoreRequest(large), "ask")
		confirmed := withConfirmation(n.manifest, n.awaitRequest(confirm.Overwrite))
		n.sim.region.SetIntercept(func(c awssim.Call) awssim.Outcome {
			if c.Mutating && c.Operation == "CreateLaunchTemplateVersion" {
				return awssim.Throttle
			}
			return awssim.Proceed
		})
		n.commitManifest(confirmed, "confirm")
		n.reconcileForMinutes(12)
		n.wantVersions("1 []", "1 []", "1 []", "1 [1 1 1]")

		n.sim.region.SetIntercept(nil)
		n.commitManifest(annotateCluster(confirmed, "paused", "incident"), "pause")
		n.reconcileForMinutes(3)
		n.wantReported("resume the cluster")
		n.wantVersions("1 []", "1 []", "1 []", "1 [1 1 1]")

		n.commitManifest(confirmed, "resume")
		n.until("etcd is restored", time.Hour, func() bool { return n.restores > 0 })
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "1 [1 1 1]")
	})
}

func TestAFixThatComesBeforeTheRollbackEndsTheHalt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(strings.Replace(small, "t3.medium\n  minSize: 3", "c5.large\n  minSize: 3", 1), "a type that fails")
		n.until("it halts", time.Hour, func() bool { return discovery.GroupOf(n.group(workers)).Marks.IsHalted })
		n.commitManifest(small, "revert")
		n.until("the revert is applied", time.Hour, n.isApplied)
		n.wantAtRest()
	})
}
