package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// cloud makes the AWS calls that remove capacity. The AWS clients reject each of them unless its context has a permit, the
// authorization that a safety check issues.
type cloud struct {
	clients   awsapi.Clients
	resources *resource.Client
}

// detach removes an instance from its group, which then launches another.
func (c cloud) detach(ctx context.Context, group, instance string) error {
	_, err := c.clients.AutoScaling.DetachInstances(ctx, &autoscaling.DetachInstancesInput{
		AutoScalingGroupName:           &group,
		InstanceIds:                    []string{instance},
		ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return resource.RequeueIfBusy(err, resource.GroupBusy)
}

// setProtection sets the scale-in protection of up to [awsapi.MaxProtectedInstances] instances. It returns a [*condition.WaitError] if
// an instance has left service since the observation, or if the group has launched one too many.
func (c cloud) setProtection(ctx context.Context, group string, instances []string, isProtected bool) error {
	_, err := c.clients.AutoScaling.SetInstanceProtection(ctx, &autoscaling.SetInstanceProtectionInput{
		AutoScalingGroupName: &group,
		InstanceIds:          instances,
		ProtectedFromScaleIn: &isProtected,
	})

	_, hasExtraInstance := errors.AsType[*awscall.NoPermitError](err)
	if hasExtraInstance || awscall.Code(err) == "ValidationError" {
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the instances of "+group+" have changed"))
	}
	return resource.RequeueIfBusy(err, resource.GroupBusy)
}

// terminateInEC2 terminates an instance through EC2, which does not wait for lifecycle hooks or load balancers.
func (c cloud) terminateInEC2(ctx context.Context, instance string) error {
	_, err := c.clients.EC2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{instance}})
	return resource.IgnoreNotFound(err, resource.BusyWith("the instance"))
}

// A capacityChange says what a termination does to the desired capacity of the instance's group.
type capacityChange bool

const (
	keepCapacity  capacityChange = false // the group launches a replacement
	lowerCapacity capacityChange = true
)

// terminateInGroup terminates an instance through Auto Scaling.
func (c cloud) terminateInGroup(ctx context.Context, instance string, capacity capacityChange) error {
	_, err := c.clients.AutoScaling.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId:                     &instance,
		ShouldDecrementDesiredCapacity: aws.Bool(capacity == lowerCapacity),
	})
	return resource.IgnoreNotFound(err, resource.GroupBusy)
}

// groupSizes are the sizes to set on a group. A nil size is left unchanged.
type groupSizes struct{ minSize, maxSize, desired *int32 }

func (c cloud) resize(ctx context.Context, group string, sizes groupSizes) error {
	_, err := c.clients.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &group,
		MinSize:              sizes.minSize,
		MaxSize:              sizes.maxSize,
		DesiredCapacity:      sizes.desired,
	})
	return resource.RequeueIfBusy(err, resource.GroupBusy)
}

// deleteGroup deletes a group, and returns a [*condition.WaitError] until AWS has terminated its instances. It reads the group
// first, because AWS rejects a second request to delete it.
func (c cloud) deleteGroup(ctx context.Context, group string) error {
	found, err := c.resources.Groups.Find(ctx, group)
	if err != nil {
		return resource.IgnoreNotFound(err, resource.GroupBusy)
	}
	if len(found) == 0 {
		return nil
	}

	if !isBeingDeleted(found[0]) {
		_, err := c.clients.AutoScaling.DeleteAutoScalingGroup(ctx, &autoscaling.DeleteAutoScalingGroupInput{
			AutoScalingGroupName: &group,
			ForceDelete:          aws.Bool(true),
		})
		if err != nil {
			return resource.IgnoreNotFound(err, resource.GroupBusy)
		}
	}

	// A group without instances may be gone at once.
	found, err = c.resources.Groups.Find(ctx, group)
	if err != nil {
		return resource.IgnoreNotFound(err, resource.GroupBusy)
	}
	if len(found) == 0 {
		return nil
	}
	return condition.Wait(condition.Of(condition.InstancesEnding, "instances", "the group's instances"))
}

// isBeingDeleted relies on AWS setting a group's status only while it deletes the group.
func isBeingDeleted(group asgtypes.AutoScalingGroup) bool { return aws.ToString(group.Status) != "" }

// completeHook completes a lifecycle hook, so that the instance waiting at it can terminate.
func (c cloud) completeHook(ctx context.Context, group, hook, instance string) error {
	_, err := c.clients.AutoScaling.CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
		AutoScalingGroupName:  &group,
		LifecycleHookName:     &hook,
		InstanceId:            &instance,
		LifecycleActionResult: aws.String("CONTINUE"),
	})
	if awscall.Code(err) == "ValidationError" && strings.Contains(awscall.Message(err), "No active Lifecycle Action") {
		return nil // another handler has completed the hook, or it has timed out
	}
	return resource.RequeueIfBusy(err, resource.GroupBusy)
}

// deregister removes an instance from a target group or a Classic load balancer. id is the ARN of the target group, or the
// name of the load balancer.
func (c cloud) deregister(ctx context.Context, kind topology.Kind, id, instance string) (err error) {
	if kind == topology.KindClassicELB {
		_, err = c.clients.ClassicELB.DeregisterInstancesFromLoadBalancer(ctx, &classicelb.DeregisterInstancesFromLoadBalancerInput{
			LoadBalancerName: &id,
			Instances:        []classictypes.Instance{{InstanceId: &instance}},
		})
	} else {
		_, err = c.clients.ELB.DeregisterTargets(ctx, &elb.DeregisterTargetsInput{
			TargetGroupArn: &id,
			Targets:        []elbtypes.TargetDescription{{Id: &instance}},
		})
	}
	if awscall.Code(err) == "InvalidInstance" {
		return nil // the instance has already left the Classic load balancer
	}
	return resource.RequeueIfBusy(err, resource.BalancerBusy)
}

// A RefusedError says that AWS has refused a call for a node that was out of service, as when IAM denies its termination. The node has
// been returned to service, because a person may need hours to remove the cause.
type RefusedError struct{ error }

func (e RefusedError) Unwrap() error { return e.error }

// AsRefused returns err as a [RefusedError]. It returns nil for an error that may pass by itself.
func AsRefused(err error) error {
	if !awscall.IsRefusal(err) || awscall.IsTransient(err) {
		return nil
	}
	return RefusedError{err}
}

// WithFailedReturn adds to a refusal that the node could not be returned to service, unless err is nil. The refusal stays the cause
// that the status shows.
func WithFailedReturn(refused, err error) error {
	if err == nil {
		return refused
	}
	return fmt.Errorf("%w; returning the node to service has failed too, and is retried", refused)
}
