package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
)

const (
	// activityPageSize is how many scaling activities are read at a time. It covers more than an hour of failed launches.
	activityPageSize = 50
	// maxActivities bounds the search for a launch among the other activities of a group.
	maxActivities = 1000
)

// LastLaunch summarizes a group's recent launch attempts: when the last one that did not fail started, and, if later ones
// failed, since when and with which message.
func (r AWSReader) LastLaunch(ctx context.Context, group string) (actual.Launch, error) {
	activities, err := r.listRecentActivities(ctx, group)
	if err != nil {
		return actual.Launch{}, fmt.Errorf("list the scaling activities of Auto Scaling group %s: %w", group, err)
	}

	last := actual.Launch{Total: countLaunches(activities), IsTotalKnown: len(activities) < activityPageSize}
	for i, activity := range activities { // newest first
		isCutOffHere := i == len(activities)-1 && len(activities) >= activityPageSize
		if isCutOffHere {
			last.Succeeded = aws.ToTime(activity.StartTime) // assume that an older launch succeeded
		}
		if !isLaunch(activity) {
			continue
		}
		if !hasFailed(activity.StatusCode) {
			last.Succeeded = aws.ToTime(activity.StartTime)
			break
		}

		last.Failure = cmp.Or(last.Failure, aws.ToString(activity.StatusMessage), string(activity.StatusCode))
		last.FailedAt = cmp.Or(last.FailedAt, aws.ToTime(activity.StartTime))
		last.Since = aws.ToTime(activity.StartTime)
		last.MayBeOlder = isCutOffHere
	}
	return last, nil
}

// listRecentActivities reads up to the first page that has a launch. Each instance that is detached or terminated has an activity
// too, so a large surge fills several pages.
func (r AWSReader) listRecentActivities(ctx context.Context, group string) ([]asgtypes.Activity, error) {
	pages := autoscaling.NewDescribeScalingActivitiesPaginator(r.Clients.AutoScaling, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(group),
		MaxRecords:           aws.Int32(activityPageSize),
	})

	var activities []asgtypes.Activity
	for pages.HasMorePages() && len(activities) < maxActivities {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}

		activities = append(activities, page.Activities...)
		if slices.ContainsFunc(page.Activities, isLaunch) {
			break
		}
	}
	return activities, nil
}

// countLaunches counts the launches that have succeeded or are in progress.
func countLaunches(activities []asgtypes.Activity) (count int) {
	for _, activity := range activities {
		if isLaunch(activity) && !hasFailed(activity.StatusCode) {
			count++
		}
	}
	return count
}

func isLaunch(activity asgtypes.Activity) bool {
	return strings.HasPrefix(aws.ToString(activity.Description), "Launching")
}

// hasFailed reports whether a launch has ended without an instance in service. One is Cancelled if its instance died while
// pending, as with a KMS key that Auto Scaling may not use.
func hasFailed(status asgtypes.ScalingActivityStatusCode) bool {
	return status == asgtypes.ScalingActivityStatusCodeFailed || status == asgtypes.ScalingActivityStatusCodeCancelled
}
