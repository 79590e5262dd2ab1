package discovery_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

const alarmTopic = "arn:aws:sns:us-east-1:123456789012:alarms"

// createAlarm creates a CloudWatch alarm that fires when the metric is below 1.
func (w *world) createAlarm(name, namespace, metric string, dimensions, tags topology.Tags) {
	w.t.Helper()
	in := &cloudwatch.PutMetricAlarmInput{
		AlarmName: &name, AlarmDescription: aws.String("Something is lost."), Namespace: &namespace, MetricName: &metric, Statistic: cwtypes.StatisticMinimum,
		ComparisonOperator: topology.LessThan, Threshold: aws.Float64(1), Period: aws.Int32(60), EvaluationPeriods: aws.Int32(10),
		TreatMissingData: aws.String(topology.Breaching), AlarmActions: []string{alarmTopic},
	}
	for k, v := range dimensions {
		in.Dimensions = append(in.Dimensions, cwtypes.Dimension{Name: &k, Value: &v})
	}
	for k, v := range tags {
		in.Tags = append(in.Tags, cwtypes.Tag{Key: &k, Value: &v})
	}
	must[*cloudwatch.PutMetricAlarmOutput](w)(w.CloudWatch.PutMetricAlarm(w.t.Context(), in))
}

func TestAlarmsOfTaggedClustersAreFoundByNamePrefix(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		group, prefix := "nodes."+cluster, topology.AlarmPrefix(cluster)
		w.createWorkerGroup(group)
		dimensions := topology.Tags{"AutoScalingGroupName": group}
		ours, theirs := prefix+"instances-lost/a", topology.AlarmPrefix(cluster+".au")+"instances-lost/a"
		w.createAlarm(ours, topology.NamespaceAutoScaling, "GroupInServiceInstances", dimensions, baseTags(ours))
		w.createAlarm(theirs, topology.NamespaceAutoScaling, "GroupInServiceInstances", dimensions, topology.BaseTags(cluster+".au", theirs))
		w.createAlarm("by-hand", topology.NamespaceAutoScaling, "GroupInServiceInstances", dimensions, nil)
		if state := w.observe(); len(topology.Of[topology.Alarm](state.Topology)) > 0 {
			t.Error("alarms were read for a cluster without TagAlarms, which costs an extra call for every cluster")
		}

		w.tagGroup(group, topology.TagAlarms, "true")
		w.createAlarm(prefix+"by-hand", topology.NamespaceAutoScaling, "GroupInServiceInstances", dimensions, nil)
		state := w.observe()
		want := []topology.Alarm{{
			Name: ours, Description: "Something is lost.", Watches: topology.Ref{Kind: topology.KindAutoScalingGroup, Name: group},
			Namespace: topology.NamespaceAutoScaling, Metric: "GroupInServiceInstances", Statistic: "Minimum", Comparison: topology.LessThan, Threshold: 1,
			Period: 60, Periods: 10, Datapoints: 10, MissingData: topology.Breaching, AlarmActions: []string{alarmTopic}, Enabled: true,
			Tags: baseTags(ours), Ownership: topology.Owned,
		}}
		if diff := cmp.Diff(want, topology.Of[topology.Alarm](state.Topology)); diff != "" {
			t.Error(diff)
		}
		if len(state.Leftovers) != 1 || !strings.HasSuffix(state.Leftovers[0].ID, prefix+"by-hand") {
			t.Errorf("leftovers = %+v, want only the untagged alarm with the cluster's prefix", state.Leftovers)
		}
	})
}

func TestTargetHealthAlarmsReferToTheirTargetGroup(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createHACluster()
	w.settle()
	w.tagGroup("master-us-east-1a.masters."+cluster, topology.TagAlarms, "true")
	groups := must[*elb.DescribeTargetGroupsOutput](w)(w.ELB.DescribeTargetGroups(t.Context(), &elb.DescribeTargetGroupsInput{})).TargetGroups
	balancer := groups[0].LoadBalancerArns[0]
	_, group, _ := strings.Cut(*groups[0].TargetGroupArn, "123456789012:")
	_, balancerDimension, _ := strings.Cut(balancer, ":loadbalancer/")
	name := topology.AlarmPrefix(cluster) + "api-down/a"
	w.createAlarm(name, topology.NamespaceNetworkELB, "HealthyHostCount", topology.Tags{"TargetGroup": group, "LoadBalancer": balancerDimension}, baseTags(name))
	gone := topology.AlarmPrefix(cluster) + "api-down/b"
	w.createAlarm(gone, topology.NamespaceNetworkELB, "HealthyHostCount", topology.Tags{"TargetGroup": "targetgroup/gone/1", "LoadBalancer": balancerDimension}, baseTags(gone))
	state := w.observe()
	alarm, _ := topology.Find[topology.Alarm](state.Topology, topology.Ref{Kind: topology.KindAlarm, Name: name})
	if state.Bindings[alarm.Watches] != *groups[0].TargetGroupArn || state.Bindings[alarm.LoadBalancer] != balancer {
		t.Errorf("the alarm watches %s of %s, want the cluster's target group and load balancer", alarm.Watches, alarm.LoadBalancer)
	}
	alarm, _ = topology.Find[topology.Alarm](state.Topology, topology.Ref{Kind: topology.KindAlarm, Name: gone})
	if alarm.Watches.Kind != topology.KindGiven {
		t.Errorf("the alarm of a deleted target group watches %s, want a reference of KindGiven", alarm.Watches)
	}
}
