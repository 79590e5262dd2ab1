package resource

import (
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestWarmPoolIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, group := w.createPrerequisites(t)
		template := aLaunchTemplate(group)
		want := aGroup(template, subnet)
		want.Role, want.Max = topology.Worker, 3
		want.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, MinSize: 1, MaxPrepared: 2}
		w.create(t, template, want)
		w.settle(t)
		wantPool(t, w, want, 1)

		want.WarmPool.MinSize, want.WarmPool.MaxPrepared = 2, topology.GroupMaximum
		w.update(t, want)
		w.settle(t)
		wantPool(t, w, want, 2)

		want.WarmPool = topology.WarmPool{}
		w.removePool(t, want)
		wantPool(t, w, want, 0)
		w.deleteGroup(t, want.Ref())
	})
}

// removePool starts deleting the warm pool, expects a wait error, and lets AWS terminate the pool's instances.
func (w *world) removePool(t *testing.T, want topology.AutoScalingGroup) {
	t.Helper()
	c := w.change(t, want)
	_, err := kindHandlers(w.env)[topology.KindAutoScalingGroup].update(t.Context(), c, w.ids)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits {
		t.Fatalf("deleting the warm pool returned %v, want a wait error", err)
	}
	w.settle(t)
	w.have[want.Ref()] = want
}

func wantPool(t *testing.T, w *world, want topology.AutoScalingGroup, instances int) {
	t.Helper()
	out, err := w.env.clients.AutoScaling.DescribeWarmPool(t.Context(), &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: &want.Name})
	if err != nil {
		t.Fatal(err)
	}
	c := out.WarmPoolConfiguration
	if want.WarmPool.IsZero() {
		if c != nil {
			t.Errorf("the warm pool still exists: %+v", c)
		}
		return
	}
	if c == nil {
		t.Fatal("the group has no warm pool, want one")
	}
	maxPrepared := topology.GroupMaximum
	if c.MaxGroupPreparedCapacity != nil {
		maxPrepared = int(*c.MaxGroupPreparedCapacity)
	}
	got := topology.WarmPool{State: string(c.PoolState), MinSize: int(aws.ToInt32(c.MinSize)), MaxPrepared: maxPrepared}
	if got != want.WarmPool {
		t.Errorf("got %+v, want %+v", got, want.WarmPool)
	}
	if w.simulated && len(out.Instances) != instances {
		t.Errorf("the warm pool has %d instances, want %d", len(out.Instances), instances)
	}
}

func TestWarmPoolDeletionInProgressIsAwaited(t *testing.T) {
	g := Groups{} // no AWS call is expected
	have := topology.AutoScalingGroup{WarmPool: topology.WarmPool{State: topology.WarmPoolStopped, Removing: true}}
	for _, want := range []topology.AutoScalingGroup{{}, {WarmPool: topology.WarmPool{State: topology.WarmPoolStopped}}} {
		if _, waits := errors.AsType[*condition.WaitError](g.removeWarmPool(t.Context(), task[topology.AutoScalingGroup]{have: have, want: want})); !waits {
			t.Error("removeWarmPool did not wait for a pool that is being deleted")
		}
	}
}
