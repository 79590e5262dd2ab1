package resource

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// scheduledActions returns the handler for the scheduled actions of Auto Scaling groups.
func (e env) scheduledActions() kindHandler {
	api := e.clients.AutoScaling
	put := func(ctx context.Context, t task[topology.ScheduledAction]) error {
		in := &autoscaling.PutScheduledUpdateGroupActionInput{
			AutoScalingGroupName: t.idOf(t.want.Group), ScheduledActionName: &t.want.Name, Recurrence: &t.want.Recurrence,
			TimeZone: awsapi.StringOrNil(t.want.TimeZone), MinSize: aws.Int32(int32(t.want.Min)), MaxSize: aws.Int32(int32(t.want.Max)),
		}
		if t.want.Desired != topology.KeepDesired {
			in.DesiredCapacity = aws.Int32(int32(t.want.Desired))
		}
		if t.want.End != "" {
			end, err := time.Parse(time.RFC3339, t.want.End)
			if err != nil {
				return fmt.Errorf("end of %s: %w", t.want.Ref(), err)
			}
			in.EndTime = &end
		}
		_, err := api.PutScheduledUpdateGroupAction(ctx, in)
		return err
	}
	remove := sdkCall(api.DeleteScheduledAction, func(t task[topology.ScheduledAction], in *autoscaling.DeleteScheduledActionInput) {
		// The group keeps its current minimum and maximum size. If the action set them, the next reconcile sees them as drift.
		in.AutoScalingGroupName = &t.have.Group.Name
		in.ScheduledActionName = &t.have.Name
	})
	return newKindHandler(groupSubresourceHandler(put, remove))
}
