package vitals

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

var noon = time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)

// fakeAWS is an Auto Scaling and EC2 client that returns fixed responses.
type fakeAWS struct {
	groups     []asgtypes.AutoScalingGroup
	activities map[string][]asgtypes.Activity
	snapshots  []ec2types.Snapshot
	err        error
}

func (a fakeAWS) DescribeAutoScalingGroups(context.Context, *autoscaling.DescribeAutoScalingGroupsInput, ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingGroupsOutput, error) {
	return &autoscaling.DescribeAutoScalingGroupsOutput{AutoScalingGroups: a.groups}, nil
}

func (a fakeAWS) DescribeScalingActivities(_ context.Context, in *autoscaling.DescribeScalingActivitiesInput, _ ...func(*autoscaling.Options)) (*autoscaling.DescribeScalingActivitiesOutput, error) {
	return &autoscaling.DescribeScalingActivitiesOutput{Activities: a.activities[*in.AutoScalingGroupName]}, a.err
}

func (a fakeAWS) DescribeSnapshots(context.Context, *ec2.DescribeSnapshotsInput, ...func(*ec2.Options)) (*ec2.DescribeSnapshotsOutput, error) {
	return &ec2.DescribeSnapshotsOutput{Snapshots: a.snapshots}, a.err
}

func templateSpec(version *string) *asgtypes.LaunchTemplateSpecification {
	return &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: aws.String("lt-1"), Version: version}
}

func TestReadGroupsReturnsVersionsAndRecentActivities(t *testing.T) {
	a := fakeAWS{
		groups: []asgtypes.AutoScalingGroup{
			{AutoScalingGroupName: aws.String("nodes"), DesiredCapacity: aws.Int32(3), LaunchTemplate: templateSpec(aws.String("7")),
				Instances: []asgtypes.Instance{{InstanceId: aws.String("i-1"), LaunchTemplate: templateSpec(aws.String("6"))}, {InstanceId: aws.String("i-2")}}},
			{AutoScalingGroupName: aws.String("going"), Status: aws.String("Delete in progress")},
			{AutoScalingGroupName: aws.String("mixed"), MixedInstancesPolicy: &asgtypes.MixedInstancesPolicy{LaunchTemplate: &asgtypes.LaunchTemplate{LaunchTemplateSpecification: templateSpec(nil)}}},
		},
		activities: map[string][]asgtypes.Activity{"nodes": {
			{Description: aws.String("Launching"), StatusCode: asgtypes.ScalingActivityStatusCodeInProgress, StartTime: aws.Time(noon.Add(-time.Hour))},
			{Description: aws.String("Launching"), StatusCode: asgtypes.ScalingActivityStatusCodeFailed, StatusMessage: aws.String("no capacity"), StartTime: aws.Time(noon), EndTime: aws.Time(noon)},
			{Description: aws.String("Terminating"), StatusCode: asgtypes.ScalingActivityStatusCodeCancelled, StartTime: aws.Time(noon.Add(-2 * time.Hour)), EndTime: aws.Time(noon)},
		}},
	}
	got, err := ReadGroups(t.Context(), a, "ha.example.com")
	if err != nil {
		t.Fatal(err)
	}
	ref := func(name string) topology.Ref { return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name} }
	want := []Group{
		{Ref: ref("mixed"), Version: "$Default", Versions: map[string]string{}},
		{Ref: ref("nodes"), Desired: 3, Version: "7", Versions: map[string]string{"i-1": "6"}, RecentActivities: []Activity{
			{Description: "Launching", Message: "no capacity", Failed: true, Began: noon, Ended: noon},
			{Description: "Launching", Began: noon.Add(-time.Hour)},
			{Description: "Terminating", Failed: true, Began: noon.Add(-2 * time.Hour), Ended: noon},
		}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got[0].IsPinned() || !got[1].IsPinned() {
		t.Error("want IsPinned to be false for version $Default and true for version 7")
	}
	a.err = errors.New("AWS is throttling")
	if _, err := ReadGroups(t.Context(), a, "ha.example.com"); !errors.Is(err, a.err) {
		t.Errorf("error = %v, want that of DescribeScalingActivities", err)
	}
}

func TestSnapshotsAreSortedNewestFirst(t *testing.T) {
	a := fakeAWS{snapshots: []ec2types.Snapshot{
		{SnapshotId: aws.String("snap-1"), VolumeId: aws.String("vol-1"), StartTime: aws.Time(noon.Add(-time.Hour))},
		{SnapshotId: aws.String("snap-2"), VolumeId: aws.String("vol-1"), StartTime: aws.Time(noon)},
	}}
	got, err := ReadSnapshots(t.Context(), a, []string{"vol-1"})
	if err != nil || len(got) != 2 || got[0].ID != "snap-2" {
		t.Errorf("ReadSnapshots = %v, %v; want snap-2, then snap-1", got, err)
	}
	if got, err := ReadSnapshots(t.Context(), a, nil); err != nil || got != nil {
		t.Errorf("ReadSnapshots without volumes = %v, %v; want nil, because AWS would return all snapshots", got, err)
	}
}
