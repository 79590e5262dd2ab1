package discovery_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func (w *world) createWarmPool(group string, minSize int32, maxPrepared *int32) {
	w.t.Helper()
	must[*autoscaling.PutWarmPoolOutput](w)(w.AutoScaling.PutWarmPool(w.t.Context(), &autoscaling.PutWarmPoolInput{
		AutoScalingGroupName: &group, MinSize: &minSize, MaxGroupPreparedCapacity: maxPrepared,
	}))
}

// This test does not run against moto, whose warm pools have no instances.
func TestWarmPoolInstancesAreNotInService(t *testing.T) {
	g := newWorkers(newSimulatorWorld(t), "1")
	g.createWarmPool(workersName, 1, aws.Int32(3))
	g.settle()
	_, group, instances, _ := g.observeGroup()
	want := topology.WarmPool{State: topology.WarmPoolStopped, MinSize: 1, MaxPrepared: 3}
	if diff := cmp.Diff(want, group.WarmPool); diff != "" {
		t.Errorf("pool (-want +got):\n%s", diff)
	}
	warm, serving := 0, 0
	for _, m := range instances {
		if m.Group != group.Ref() || m.Template != group.Template || m.IsGone() {
			t.Errorf("instance = %+v, want it to exist and to have the group and its template", m)
		}
		if m.IsInWarmPool() {
			warm++
		}
		if m.InService() {
			serving++
		}
		if m.IsInWarmPool() == m.InService() {
			t.Errorf("instance %s must be either in the warm pool or in service: %+v", m.ID, m)
		}
	}
	if warm != 1 || serving != 2 {
		t.Errorf("got %d instances in the warm pool and %d in service, want 1 and 2", warm, serving)
	}
}

func TestWarmPoolDeletionIsObserved(t *testing.T) {
	g := newWorkers(newSimulatorWorld(t), "1")
	g.createWarmPool(workersName, 1, nil)
	g.settle()
	must[*autoscaling.DeleteWarmPoolOutput](g.world)(g.AutoScaling.DeleteWarmPool(t.Context(), &autoscaling.DeleteWarmPoolInput{AutoScalingGroupName: aws.String(workersName)}))
	_, group, _, _ := g.observeGroup()
	if want := (topology.WarmPool{State: topology.WarmPoolStopped, MinSize: 1, MaxPrepared: topology.GroupMaximum, Removing: true}); group.WarmPool != want {
		t.Errorf("warm pool = %+v, want the same settings with Removing set", group.WarmPool)
	}
	g.settle()
	if _, group, _, _ = g.observeGroup(); !group.WarmPool.IsZero() {
		t.Errorf("warm pool = %+v, want none after the deletion", group.WarmPool)
	}
}

func TestWarmPoolIsNotReadForGroupWithoutOne(t *testing.T) {
	g := newWorkers(newSimulatorWorld(t), "1")
	g.observeGroup()
	for operation := range g.calls.ByOperation() {
		if strings.Contains(operation, "DescribeWarmPool") {
			t.Errorf("%s was called for a group without a warm pool", operation)
		}
	}
}
