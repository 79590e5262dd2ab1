package discovery_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func (w *world) createScalingPolicy(group, name string, target float64) {
	w.t.Helper()
	must[*autoscaling.PutScalingPolicyOutput](w)(w.AutoScaling.PutScalingPolicy(w.t.Context(), &autoscaling.PutScalingPolicyInput{
		AutoScalingGroupName: &group, PolicyName: &name, PolicyType: aws.String(topology.TargetTracking),
		TargetTrackingConfiguration: &asgtypes.TargetTrackingConfiguration{
			PredefinedMetricSpecification: &asgtypes.PredefinedMetricSpecification{PredefinedMetricType: topology.AverageCPU}, TargetValue: &target,
		},
	}))
}

// createWorkerGroup creates a worker group as kops does, with a VPC, a subnet and a launch template.
func (w *world) createWorkerGroup(name string) {
	w.t.Helper()
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	subnet := w.createSubnet(vpc, "us-east-1a", "172.20.32.0/19", baseTags("us-east-1a."+cluster))
	template := must[*ec2.CreateLaunchTemplateOutput](w)(w.EC2.CreateLaunchTemplate(w.t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: &name, LaunchTemplateData: &ec2types.RequestLaunchTemplateData{ImageId: &w.ami, InstanceType: "t3.medium"},
		TagSpecifications: tagSpecs(ec2types.ResourceTypeLaunchTemplate, baseTags(name)),
	}))
	w.createGroup(name, *template.LaunchTemplate.LaunchTemplateId, "1", subnet, 1, nil, baseTags(name))
}

func TestScalingOfTaggedGroupsIsFoundByNamePrefix(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		name := "nodes." + cluster
		w.createWorkerGroup(name)
		w.createScalingPolicy(name, topology.CPUPolicyName, 60)
		w.createScalingPolicy(name, "by-hand", 30)
		if state := w.observe(); len(topology.Of[topology.ScalingPolicy](state.Topology)) > 0 {
			t.Error("scaling policies were read for a group without TagScaling, which costs an extra call for every group")
		}

		w.tagGroup(name, topology.TagScaling, "true")
		state := w.observe()
		group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name}
		policies := []topology.ScalingPolicy{{
			Name: topology.CPUPolicyName, Group: group, Type: topology.TargetTracking, Metric: topology.AverageCPU,
			Target: 60, ScaleIn: true, Enabled: true, Ownership: topology.Owned,
		}}
		if diff := cmp.Diff(policies, topology.Of[topology.ScalingPolicy](state.Topology)); diff != "" {
			t.Error(diff)
		}
		if len(state.Leftovers) > 0 {
			t.Errorf("leftovers = %+v, want none for manually created policies", state.Leftovers)
		}
	})
}

func TestScheduledActionsOfTheClustersGroupsAreObserved(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		name := "nodes." + cluster
		w.createWorkerGroup(name)
		for _, in := range []autoscaling.PutScheduledUpdateGroupActionInput{
			{ScheduledActionName: new("sale"), StartTime: new(time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC)), MaxSize: new(int32(9))},
			{ScheduledActionName: new("night"), Recurrence: new("0 20 * * *"), MinSize: new(int32(0))},
		} {
			in.AutoScalingGroupName = &name
			must[*autoscaling.PutScheduledUpdateGroupActionOutput](w)(w.AutoScaling.PutScheduledUpdateGroupAction(t.Context(), &in))
		}
		want := map[topology.Ref][]topology.ScheduledAction{
			{Kind: topology.KindAutoScalingGroup, Name: name}: {
				{Name: "night", Min: new(0)},
				{Name: "sale", Max: new(9), RunsOnce: true},
			},
		}
		if diff := cmp.Diff(want, w.observe().Facts.ScheduledActions); diff != "" {
			t.Errorf("scheduled actions (-want +got):\n%s", diff)
		}

		w.tagGroup(name, topology.TagCluster, "other.example.com")
		if got := w.observe().Facts.ScheduledActions; len(got) > 0 {
			t.Errorf("scheduled actions = %v, want none of another cluster", got)
		}
	})
}
