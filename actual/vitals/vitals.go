// Package vitals answers one question: what did a cluster's Auto Scaling groups do lately, and how old are its etcd snapshots?
//
// Plans do not need these facts; package checkup judges them. Start with [Groups], which reads each group's desired size,
// its launch template version, those of its instances, and its recent scaling activities. [Snapshots] reads when EBS
// snapshots of the etcd volumes were last taken.
package vitals

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// GroupReader lists the calls about groups.
type GroupReader interface {
	DescribeAutoScalingGroups(context.Context, *autoscaling.DescribeAutoScalingGroupsInput, ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingGroupsOutput, error)
	DescribeScalingActivities(context.Context, *autoscaling.DescribeScalingActivitiesInput, ...func(*autoscaling.Options)) (*autoscaling.DescribeScalingActivitiesOutput, error)
}

// A Group is the condition of one Auto Scaling group.
type Group struct {
	Ref     topology.Ref
	Desired int
	// Version is the number of the template version that new instances are made from, or "$Latest" or
	// "$Default" for a group that is pinned to none.
	Version string
	// Versions are the numbers that the instances were made from, by EC2 instance id.
	Versions map[string]string
	// Last are its newest activities, at most [activities], the newest first.
	Last []Activity
}

// Pinned reports whether the group names its version by a number.
func (g Group) Pinned() bool { return g.Version != "" && !strings.HasPrefix(g.Version, "$") }

// An Activity is something that a group did, or tried.
type Activity struct {
	Description string
	// Message is AWS's reason, where it failed.
	Message string
	Failed  bool
	Began   time.Time
	// Ended is zero while it is in progress.
	Ended time.Time
}

// activities are enough to see the one that ended last behind those in progress.
const activities = 10

// Groups reads the groups of a cluster, sorted by name: one call for all of them, and one for each.
func Groups(ctx context.Context, api GroupReader, cluster string) ([]Group, error) {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(api, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{{Name: aws.String("tag:" + topology.TagCluster), Values: []string{cluster}}},
	})
	found, err := awsapi.All(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(g asgtypes.AutoScalingGroup) bool { return aws.ToString(g.Status) != "" }) // it is being deleted
	groups, err := awsapi.Each(ctx, found, func(ctx context.Context, g asgtypes.AutoScalingGroup) (Group, error) {
		activities, err := last(ctx, api, aws.ToString(g.AutoScalingGroupName))
		return groupOf(g, activities), err
	})
	slices.SortFunc(groups, func(a, b Group) int { return topology.CompareRefs(a.Ref, b.Ref) })
	return groups, err
}

func groupOf(g asgtypes.AutoScalingGroup, last []Activity) Group {
	out := Group{
		Ref:     topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(g.AutoScalingGroupName)},
		Desired: int(aws.ToInt32(g.DesiredCapacity)), Versions: map[string]string{}, Last: last,
	}
	if spec := awsapi.TemplateOf(g); spec != nil {
		out.Version = cmp.Or(aws.ToString(spec.Version), topology.DefaultVersion)
	}
	for _, i := range g.Instances {
		if i.LaunchTemplate != nil {
			out.Versions[aws.ToString(i.InstanceId)] = aws.ToString(i.LaunchTemplate.Version)
		}
	}
	return out
}

// last reads what a group did last. AWS lists the activities in progress first, then the newest.
func last(ctx context.Context, api GroupReader, group string) ([]Activity, error) {
	out, err := api.DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(group), MaxRecords: aws.Int32(activities),
	})
	if err != nil {
		return nil, err
	}
	var found []Activity
	for _, a := range out.Activities {
		found = append(found, Activity{
			Description: aws.ToString(a.Description), Message: aws.ToString(a.StatusMessage),
			Failed: a.StatusCode == asgtypes.ScalingActivityStatusCodeFailed || a.StatusCode == asgtypes.ScalingActivityStatusCodeCancelled,
			Began:  aws.ToTime(a.StartTime), Ended: aws.ToTime(a.EndTime),
		})
	}
	slices.SortStableFunc(found, func(a, b Activity) int { return b.Began.Compare(a.Began) })
	return found, nil
}

// A Snapshot is a completed copy of an etcd volume.
type Snapshot struct {
	ID, Volume string
	Taken      time.Time
}

// Snapshots reads the completed snapshots of these volumes that the account owns, the newest first. It costs a
// call for each 1000.
func Snapshots(ctx context.Context, api ec2.DescribeSnapshotsAPIClient, volumes []string) ([]Snapshot, error) {
	if len(volumes) == 0 {
		return nil, nil
	}
	snapshots, err := awsapi.OwnSnapshots(ctx, api, awsapi.Filter("volume-id", volumes...), awsapi.Filter("status", "completed"))
	var found []Snapshot
	for _, s := range snapshots {
		found = append(found, Snapshot{ID: aws.ToString(s.SnapshotId), Volume: aws.ToString(s.VolumeId), Taken: aws.ToTime(s.StartTime)})
	}
	slices.SortFunc(found, func(a, b Snapshot) int { return b.Taken.Compare(a.Taken) })
	return found, err
}
