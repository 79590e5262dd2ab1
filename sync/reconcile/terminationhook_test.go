package reconcile_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
)

// waits reports whether an instance waits at a hook for its end.
func (n *scenario) waits(group, instance string) bool {
	n.Helper()
	for _, i := range n.group(group).Instances {
		if aws.ToString(i.InstanceId) == instance {
			return i.LifecycleState == "Terminating:Wait"
		}
	}
	return false
}

// seconds lets a little time pass, and one reconcile after it.
func (n *scenario) seconds(count int) {
	n.Helper()
	advance(time.Duration(count) * time.Second)
	n.reconcile()
}

// ends makes passes until the control-plane node of a zone waits at its hook for its end.
func (n *scenario) ends(zone string) (instance string) {
	n.Helper()
	instance = n.instanceOf(masterIn(zone))
	for range 100 {
		n.reconcile()
		advance(5 * time.Second)
		if n.waits(masterIn(zone), instance) {
			return instance
		}
	}
	n.Fatalf("the control-plane node in %s was not ended", zone)
	return ""
}

func TestAnInstanceThatWasDrainedDoesNotWaitToBeDrained(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commits(large, "large")
		instance := n.ends("a")
		n.seconds(5)
		n.seconds(5)
		if n.waits(masterIn("a"), instance) {
			t.Error("it holds its volumes although nothing is left to drain")
		}
		n.until("the roll is done", time.Hour, n.well)
		n.sim.check(t, rolledZones...)
	})
}

// The node termination handler drains it, and answers the hook.
func TestAnInstanceThatOthersEndedIsLeftToItsDrainer(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(workers)
		_, err := n.AutoScaling.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
		})
		n.must(err)
		n.commits(whole, "large")
		for range 20 {
			n.seconds(10)
		}
		if !n.waits(workers, instance) {
			t.Error("its hook was answered before it was drained")
		}
	})
}

// A member on an instance that waits for its end may be the one that keeps the majority.
func TestAnInstanceThatWasDrainedWaitsOnIfAnotherMemberIsLost(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commits(large, "large")
		instance := n.ends("a")
		n.sim.mu.Lock()
		lost := n.sim.up["main/c"]
		delete(n.sim.up, "main/c")
		n.sim.mu.Unlock()
		for range 10 {
			n.seconds(10)
		}
		if !n.waits(masterIn("a"), instance) {
			t.Error("its hook was answered while the member of another zone was lost")
		}
		n.sim.mu.Lock()
		n.sim.up["main/c"] = lost
		n.sim.mu.Unlock()
		n.until("the roll is done", time.Hour, n.well)
	})
}
