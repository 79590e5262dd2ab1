//go:build integration

package scenario

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func workerTag(key, value string) []asgtypes.Tag {
	return []asgtypes.Tag{{
		ResourceId:        new(workers),
		ResourceType:      new("auto-scaling-group"),
		Key:               &key,
		Value:             &value,
		PropagateAtLaunch: new(false),
	}}
}

func (n *scenario) readWorkerTag(key string) (value string, found bool) {
	for _, tag := range n.group(workers).Tags {
		if *tag.Key == key {
			return *tag.Value, true
		}
	}
	return "", false
}

func TestADamagedSurgeTagIsReportedAndNotTakenForDrift(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newBalancedScenario(t)
		n.commitManifest(largerFullGroup, "larger")
		n.until("the group surges", 10*time.Minute, n.isRaised)

		n.toleratesErrors = true
		damaged := workerTag(topology.TagSurge, "size=three")
		n.mustCall(n.AutoScaling.CreateOrUpdateTags(t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: damaged}))
		n.reconcileForMinutes(3)

		if reason := n.last.Status.SyncReason(); !reason.Is(condition.TagDamaged) {
			t.Errorf("the status says %q", reason)
		}
		if shown := n.statusText(); !strings.Contains(shown, "quorate.dev/surge on group nodes is damaged") {
			t.Errorf("quorate check says:\n%s", shown)
		}
		if value, _ := n.readWorkerTag(topology.TagSurge); value != "size=three" {
			t.Errorf("the tag was overwritten with %q", value)
		}

		// This is the way out that the status names.
		n.mustCall(n.AutoScaling.DeleteTags(t.Context(), &autoscaling.DeleteTagsInput{Tags: damaged}))
		n.until("the rollout ends", 2*time.Hour, n.isConverged)
		n.wantNoTraceOfSurge(3, 3, 3)
	})
}

func TestATruncatedHaltDoesNotEnd(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(newerImage, "newer")
		n.until("the rollout halts", time.Hour, n.isHalted)
		n.awaitNothingInFlight(30 * time.Minute)

		n.toleratesErrors = true
		halted := controlPlaneGroup("a")
		truncated := workerTag(topology.TagHalted, "at=2027-01-05T19:25:27Z for=d3d")
		truncated[0].ResourceId = &halted
		n.mustCall(n.AutoScaling.CreateOrUpdateTags(t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: truncated}))
		n.reconcileForMinutes(3)

		if reason := n.last.Status.SyncReason(); !reason.Is(condition.TagDamaged) {
			t.Errorf("the status says %q", reason)
		}
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")

		n.mustCall(n.AutoScaling.DeleteTags(t.Context(), &autoscaling.DeleteTagsInput{Tags: truncated}))
		n.reconcileForMinutes(3)
		if !n.isHalted() {
			t.Error("the halt is not written again from the record")
		}
		n.wantVersions("3 [3]", "1 [1]", "1 [1]", "1 [1 1 1]")
	})
}

func TestADamagedRecordIsReportedAndStopsNoRepair(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"rollout.json", "restore.json", "pause.json", "identity.json", "settings.json", "drift.json"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newRecordedScenario(t, small)
				n.reconcile()
				n.toleratesErrors = true

				const damaged = `{"formatVersion": 2, "`
				key := ".quorate/" + clusterName + "/" + name
				n.putObject(key, []byte(damaged))
				n.reconcileForMinutes(1)
				if shown := n.statusText(); !strings.Contains(shown, name+" in the state store is damaged") {
					t.Errorf("quorate check says:\n%s", shown)
				}

				broken := n.instanceOf(controlPlaneGroup("a"))
				n.sim.region.KillInstance(broken)
				n.until("the broken node is replaced", 2*time.Hour, func() bool {
					instances := n.group(controlPlaneGroup("a")).Instances
					return len(instances) == 1 && *instances[0].InstanceId != broken
				})

				object, err := n.S3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new(stateBucket), Key: &key})
				n.must(err)
				defer object.Body.Close()
				if data, _ := io.ReadAll(object.Body); string(data) != damaged {
					t.Errorf("the record was overwritten with %s", data)
				}

				n.deleteObjects(name)
				n.until("the cluster is at rest", time.Hour, n.isConverged)
				if shown := n.statusText(); strings.Contains(shown, "damaged") {
					t.Errorf("without the record, the status says:\n%s", shown)
				}
			})
		})
	}
}

// Builds of format 1 lowered a group's sizes for a moment, to attach a detached worker again.
func TestAnInterruptedSwapOfFormat1EndsWithTheGroupsOwnSizes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newBalancedScenario(t)
		n.reconcile()

		const swap = "quorate.dev/swap"
		tag := workerTag(swap, "instance=i-0abc min=3 desired=3")
		n.mustCall(n.AutoScaling.CreateOrUpdateTags(t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: tag}))
		n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.MinSize = new(int32(2)) })
		n.mustCall(n.AutoScaling.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId:                     n.group(workers).Instances[0].InstanceId,
			ShouldDecrementDesiredCapacity: new(true),
		}))

		n.reconcileForMinutes(20)
		n.wantSizes(3, 3, 3)
		if value, found := n.readWorkerTag(swap); found {
			t.Errorf("the group still has the tag %q", value)
		}
	})
}
