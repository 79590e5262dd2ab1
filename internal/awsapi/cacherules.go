package awsapi

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// This file decides which AWS responses may be reused between reconciles, and which writes may rely on reused responses. A read
// that no rule covers is always sent. A write that no rule covers needs [FreshAll]: a reconcile that reuses nothing.

// configurationServices are the services whose responses can be cached as configuration: data that does not change by itself. It
// omits the services that the SDK calls for credentials, because those calls use the caller's context.
var configurationServices = []string{
	"EC2", "Auto Scaling", "Elastic Load Balancing", "Elastic Load Balancing v2", "IAM", "Route 53", "SQS", "EventBridge", "CloudWatch", "S3", "SSM",
}

// isConfiguration reports whether the response of a read can be cached as configuration.
func isConfiguration(service, operation string) bool {
	return slices.Contains(configurationServices, service) && !slices.Contains([]string{"DescribeAutoScalingGroups", "DescribeInstances", "DescribeWarmPool"}, operation)
}

var instanceReads = strings.Fields(`
	DescribeAutoScalingGroups DescribeAvailabilityZones DescribeInstanceHealth DescribeInstanceStatus DescribeInstances
	DescribeScalingActivities DescribeSnapshots DescribeTargetHealth DescribeVolumes DescribeWarmPool`)

// isInstanceState reports whether a read is about the state of instances or fetches one of Quorate's own documents. A reconcile
// that only waits, and changes nothing, may reuse such a response.
func isInstanceState(operation string, input any) bool {
	if get, is := input.(*s3.GetObjectInput); is {
		return isStateDocument(get.Key)
	}
	return slices.Contains(instanceReads, operation)
}

// isStateDocument reports whether an S3 key is one of Quorate's own JSON documents in a .quorate folder.
func isStateDocument(key *string) bool {
	return strings.Contains("/"+aws.ToString(key), "/.quorate/") && strings.HasSuffix(aws.ToString(key), ".json")
}

// isInTransition reports whether a response shows something that is expected to change by itself.
func isInTransition(output any) bool {
	switch out := output.(type) {
	case *ec2.DescribeInstancesOutput:
		return slices.ContainsFunc(out.Reservations, func(r ec2types.Reservation) bool {
			return slices.ContainsFunc(r.Instances, func(i ec2types.Instance) bool {
				return i.State == nil || slices.Contains([]ec2types.InstanceStateName{"pending", "shutting-down", "stopping"}, i.State.Name)
			})
		})
	case *ec2.DescribeVolumesOutput:
		return slices.ContainsFunc(out.Volumes, func(v ec2types.Volume) bool {
			return len(v.Attachments) == 0 || v.Attachments[0].State != ec2types.VolumeAttachmentStateAttached
		})
	case *ec2.DescribeSnapshotsOutput:
		return slices.ContainsFunc(out.Snapshots, func(s ec2types.Snapshot) bool { return s.State == ec2types.SnapshotStatePending })
	case *elb.DescribeTargetHealthOutput:
		return slices.ContainsFunc(out.TargetHealthDescriptions, func(t elbtypes.TargetHealthDescription) bool {
			return t.TargetHealth == nil || t.TargetHealth.State != elbtypes.TargetHealthStateEnumHealthy
		})
	case *classicelb.DescribeInstanceHealthOutput:
		return slices.ContainsFunc(out.InstanceStates, func(s classictypes.InstanceState) bool { return aws.ToString(s.State) != "InService" })
	}
	return false
}

// requiredFreshness returns how much a reconcile must have read afresh to make a mutating call. [FreshInstances], which reuses
// cached configuration, is enough for the calls that are decided only from instances, Auto Scaling groups and the check of etcd's
// quorum. All others need [FreshAll].
func requiredFreshness(input any) Freshness {
	notInstance := func(id string) bool { return !strings.HasPrefix(id, "i-") }
	instanceLevel := false
	switch in := input.(type) {
	case *autoscaling.DetachInstancesInput, *autoscaling.TerminateInstanceInAutoScalingGroupInput, *ec2.TerminateInstancesInput,
		*autoscaling.CompleteLifecycleActionInput, *autoscaling.DeleteTagsInput,
		*elb.RegisterTargetsInput, *elb.DeregisterTargetsInput,
		*classicelb.RegisterInstancesWithLoadBalancerInput, *classicelb.DeregisterInstancesFromLoadBalancerInput:
		instanceLevel = true
	case *ec2.CreateTagsInput:
		instanceLevel = !slices.ContainsFunc(in.Resources, notInstance)
	case *ec2.DeleteTagsInput:
		instanceLevel = !slices.ContainsFunc(in.Resources, notInstance)
	case *s3.PutObjectInput:
		instanceLevel = isStateDocument(in.Key) && (in.IfMatch != nil || in.IfNoneMatch != nil)
	}
	if instanceLevel {
		return FreshInstances
	}
	return FreshAll
}
