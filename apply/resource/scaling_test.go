package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/topology"
)

func aScalingPolicy(group topology.AutoScalingGroup) topology.ScalingPolicy {
	return topology.ScalingPolicy{
		Name: topology.CPUPolicyName, Group: group.Ref(), Type: topology.TargetTracking, Metric: topology.AverageCPU, Target: 60,
		ScaleIn: true, Enabled: true, Ownership: topology.Owned,
	}
}

// createWorkerGroup creates a group to attach policies and alarms to.
func (w *world) createWorkerGroup(t *testing.T) topology.AutoScalingGroup {
	t.Helper()
	subnet, security := w.createPrerequisites(t)
	template := aLaunchTemplate(security)
	group := aGroup(template, subnet)
	group.Role, group.Min, group.Max = topology.Worker, 1, 3
	w.create(t, template, group)
	return group
}

func (w *world) scalingPolicies(t *testing.T) []asgtypes.ScalingPolicy {
	t.Helper()
	out, err := w.env.clients.AutoScaling.DescribePolicies(t.Context(), &autoscaling.DescribePoliciesInput{})
	if err != nil {
		t.Fatal(err)
	}
	return out.ScalingPolicies
}

func TestScalingPolicyIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aScalingPolicy(w.createWorkerGroup(t))
		w.createWithLostResponse(t, "PutScalingPolicy", want)
		wantScalingPolicy(t, w, want)

		want.Target, want.ScaleIn = 75.5, false
		if w.simulated { // moto enables all policies
			want.Enabled = false
		}
		w.update(t, want)
		wantScalingPolicy(t, w, want)

		w.remove(t, want)
		if left := w.scalingPolicies(t); len(left) > 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func wantScalingPolicy(t *testing.T, w *world, want topology.ScalingPolicy) {
	t.Helper()
	got := w.scalingPolicies(t)
	if len(got) != 1 {
		t.Fatalf("got %d policies, want 1", len(got))
	}
	tracking := got[0].TargetTrackingConfiguration
	if *got[0].PolicyName != want.Name || *got[0].AutoScalingGroupName != want.Group.Name || (got[0].Enabled == nil || *got[0].Enabled) != want.Enabled ||
		*tracking.TargetValue != want.Target || aws.ToBool(tracking.DisableScaleIn) == want.ScaleIn ||
		string(tracking.PredefinedMetricSpecification.PredefinedMetricType) != want.Metric {
		t.Errorf("the policy does not match the desired one: %+v %+v", got[0], tracking)
	}
}
