package actual

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
)

// A Launch is a group's most recent attempt to launch an instance.
type Launch struct {
	// Failure is the error message from AWS; empty if the launch succeeded or is in progress.
	Failure string
	// Since is the time of the first of the consecutive failures, as far back as the scaling activities were read.
	Since time.Time
	// Succeeded is the latest moment at which a launch may have begun that did not fail; zero if there was none.
	Succeeded time.Time
	// MayBeOlder is set if all activities that were read are failures, so that they may have begun before Since.
	MayBeOlder bool
}

// maxActivities is how many scaling activities of a group are read. It covers more than an hour of failed launches.
const maxActivities = 50

// LastLaunch summarizes a group's recent launch attempts: when the last one that did not fail started, and, if later ones
// failed, since when and with which message.
func (r AWSReader) LastLaunch(ctx context.Context, group string) (Launch, error) {
	out, err := r.Clients.AutoScaling.DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(group),
		MaxRecords:           aws.Int32(maxActivities),
	})
	if err != nil {
		return Launch{}, fmt.Errorf("list the scaling activities of Auto Scaling group %s: %w", group, err)
	}

	var last Launch
	for i, activity := range out.Activities { // newest first
		isCutOffHere := i == maxActivities-1
		if isCutOffHere {
			last.Succeeded = aws.ToTime(activity.StartTime) // assume that an older launch succeeded
		}
		if !strings.HasPrefix(aws.ToString(activity.Description), "Launching") {
			continue
		}
		if !hasFailed(activity.StatusCode) {
			last.Succeeded = aws.ToTime(activity.StartTime)
			break
		}

		last.Failure = cmp.Or(last.Failure, aws.ToString(activity.StatusMessage), string(activity.StatusCode))
		last.Since = aws.ToTime(activity.StartTime)
		last.MayBeOlder = isCutOffHere
	}
	return last, nil
}

// hasFailed reports whether a launch has ended without an instance in service. One is Cancelled if its instance died while
// pending, as with a KMS key that Auto Scaling may not use.
func hasFailed(status asgtypes.ScalingActivityStatusCode) bool {
	return status == asgtypes.ScalingActivityStatusCodeFailed || status == asgtypes.ScalingActivityStatusCodeCancelled
}
