package reconcile_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/condition"
)

// With maxSize put back, Auto Scaling would end the oldest instance of each group: all members of etcd at once.
func TestControlPlaneGroupsThatAUserScaledUpAreLeftToTheOperator(t *testing.T) {
	t.Parallel()
	for story, minutes := range map[string]int{"the second instances run": 5, "they are yet to be launched": 0} {
		t.Run(story, func(t *testing.T) {
			t.Parallel()
			n := newScenario(t, small)
			first := map[string]string{}
			for _, zone := range []string{"a", "b", "c"} {
				group := masterIn(zone)
				first[group] = n.instanceOf(group)
				n.did(n.AutoScaling.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
					AutoScalingGroupName: n.group(group).AutoScalingGroupName, MaxSize: new(int32(2)), DesiredCapacity: new(int32(2)),
				}))
			}
			for range minutes {
				n.minute()
			}
			if n.reconciles(30); n.last.Why().Code != condition.ControlPlaneScaled {
				t.Errorf("the operator is told: %s", n.last.Reason())
			}

			for group, stays := range first {
				for _, i := range n.group(group).Instances {
					if *i.InstanceId != stays {
						n.did(n.AutoScaling.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
							InstanceId: i.InstanceId, ShouldDecrementDesiredCapacity: new(true),
						}))
					}
				}
			}
			n.until("the groups are as their manifests say", time.Hour, n.well)
			for group, stays := range first {
				if now := n.instanceOf(group); now != stays {
					t.Errorf("%s has %s in place of %s", group, now, stays)
				}
			}
			n.wantQuorum()
		})
	}
}
