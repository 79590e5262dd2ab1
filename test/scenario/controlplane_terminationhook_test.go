//go:build integration

package scenario

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
)

// isInTerminatingWait reports whether an instance is waiting for its termination lifecycle hook.
func (n *scenario) isInTerminatingWait(group, instance string) bool {
	n.Helper()
	for _, i := range n.group(group).Instances {
		if aws.ToString(i.InstanceId) == instance {
			return i.LifecycleState == "Terminating:Wait"
		}
	}
	return false
}

func (n *scenario) reconcileAfterSeconds(count int) {
	n.Helper()
	advance(time.Duration(count) * time.Second)
	n.reconcile()
}

// awaitTerminatingWait reconciles until the control-plane node of a zone is waiting for its termination lifecycle hook.
func (n *scenario) awaitTerminatingWait(zone string) (instance string) {
	n.Helper()
	instance = n.instanceOf(controlPlaneGroup(zone))
	for range 100 {
		n.reconcile()
		advance(5 * time.Second)
		if n.isInTerminatingWait(controlPlaneGroup(zone), instance) {
			return instance
		}
	}
	n.Fatalf("the control-plane node in zone %s never reached Terminating:Wait", zone)
	return ""
}

func TestLifecycleActionIsCompletedForADrainedInstance(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(large, "large")
		instance := n.awaitTerminatingWait("a")
		n.reconcileAfterSeconds(5)
		n.reconcileAfterSeconds(5)
		if n.isInTerminatingWait(controlPlaneGroup("a"), instance) {
			t.Error("the drained instance is still in Terminating:Wait, which keeps its volumes attached")
		}
		n.until("the roll is done", time.Hour, n.isConverged)
		n.sim.checkLostZones(t, rolledZones...)
	})
}

// The node termination handler drains the instance, and completes the lifecycle action.
func TestLifecycleActionIsNotCompletedForAnExternalTermination(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(workers)
		_, err := n.AutoScaling.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
		})
		n.must(err)
		n.commitManifest(allGroupsLarge, "large")
		for range 20 {
			n.reconcileAfterSeconds(10)
		}
		if !n.isInTerminatingWait(workers, instance) {
			t.Error("the lifecycle action was completed before the instance was drained")
		}
	})
}

// The member on an instance in Terminating:Wait may be needed for quorum.
func TestLifecycleActionIsNotCompletedWhileAnotherMemberIsDown(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(large, "large")
		instance := n.awaitTerminatingWait("a")
		n.sim.mu.Lock()
		lost := n.sim.membersUp["main/c"]
		delete(n.sim.membersUp, "main/c")
		n.sim.mu.Unlock()
		for range 10 {
			n.reconcileAfterSeconds(10)
		}
		if !n.isInTerminatingWait(controlPlaneGroup("a"), instance) {
			t.Error("the lifecycle action was completed while the member of another zone was down")
		}
		n.sim.mu.Lock()
		n.sim.membersUp["main/c"] = lost
		n.sim.mu.Unlock()
		n.until("the roll is done", time.Hour, n.isConverged)
	})
}
