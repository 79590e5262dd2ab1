// Package vitals reads the recent activity of a cluster's Auto Scaling groups and the age of its etcd snapshots.
//
// Package checkup uses this data to diagnose a cluster; plans do not use it. Start with [ReadGroups], which reads each group's
// desired capacity, the launch template versions of the group and its instances, and its recent scaling activities.
// [ReadSnapshots] reads when the etcd volumes were last snapshotted.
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

// GroupReader is the part of the Auto Scaling client that this package uses.
type GroupReader interface {
	DescribeAutoScalingGroups(context.Context, *autoscaling.DescribeAutoScalingGroupsInput, ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingGroupsOutput, error)
	DescribeScalingActivities(context.Context, *autoscaling.DescribeScalingActivitiesInput, ...func(*autoscaling.Options)) (*autoscaling.DescribeScalingActivitiesOutput, error)
}

// A Group is the current state of one Auto Scaling group.
type Group struct {
	Ref     topology.Ref
	Desired int
	// Version is the launch template version for new instances: a number, or "$Latest" or "$Default" if the group is not
	// pinned.
	Version string
	// Versions maps EC2 instance IDs to the launch template versions that they were launched from.
	Versions map[string]string
	// RecentActivities has the group's most recent activities, newest first, up to [maxActivities].
	RecentActivities []Activity
}

// IsPinned reports whether the group uses a fixed launch template version number.
func (g Group) IsPinned() bool { return g.Version != "" && !strings.HasPrefix(g.Version, "$") }

// An Activity is a scaling activity of a group.
type Activity struct {
	Description string
	// Message is AWS's status message, which explains a failure.
	Message string
	Failed  bool
	Began   time.Time
	// Ended is zero while it is in progress.
	Ended time.Time
}

// maxActivities is how many activities to read per group. AWS lists those in progress first, and ten are enough to also include
// the last completed one.
const maxActivities = 10

// ReadGroups returns the Auto Scaling groups of a cluster, sorted by name. It makes one call to list the groups, and one more for
// each group.
func ReadGroups(ctx context.Context, api GroupReader, cluster string) ([]Group, error) {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(api, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{{Name: aws.String("tag:" + topology.TagCluster), Values: []string{cluster}}},
	})
	found, err := awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(g asgtypes.AutoScalingGroup) bool { return aws.ToString(g.Status) != "" }) // it is being deleted
	groups, err := awsapi.MapConcurrently(ctx, found, func(ctx context.Context, g asgtypes.AutoScalingGroup) (Group, error) {
		activities, err := readRecentActivities(ctx, api, aws.ToString(g.AutoScalingGroupName))
		return convertGroup(g, activities), err
	})
	slices.SortFunc(groups, func(a, b Group) int { return topology.CompareRefs(a.Ref, b.Ref) })
	return groups, err
}

func convertGroup(g asgtypes.AutoScalingGroup, recent []Activity) Group {
	out := Group{
		Ref:     topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(g.AutoScalingGroupName)},
		Desired: int(aws.ToInt32(g.DesiredCapacity)), Versions: map[string]string{}, RecentActivities: recent,
	}
	if spec := awsapi.LaunchTemplateOf(g); spec != nil {
		out.Version = cmp.Or(aws.ToString(spec.Version), topology.DefaultVersion)
	}
	for _, i := range g.Instances {
		if i.LaunchTemplate != nil {
			out.Versions[aws.ToString(i.InstanceId)] = aws.ToString(i.LaunchTemplate.Version)
		}
	}
	return out
}

// readRecentActivities returns a group's latest scaling activities, newest first. It sorts them because AWS lists the
// activities in progress first.
func readRecentActivities(ctx context.Context, api GroupReader, group string) ([]Activity, error) {
	out, err := api.DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(group), MaxRecords: aws.Int32(maxActivities),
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

// A Snapshot is a completed EBS snapshot of an etcd volume.
type Snapshot struct {
	ID, Volume string
	Taken      time.Time
}

// ReadSnapshots returns the account's completed snapshots of the given volumes, newest first. It makes one call per 1000 snapshots.
func ReadSnapshots(ctx context.Context, api ec2.DescribeSnapshotsAPIClient, volumes []string) ([]Snapshot, error) {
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
