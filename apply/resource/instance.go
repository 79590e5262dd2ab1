package resource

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
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Instances reads the EC2 state that Quorate needs to repair failed control-plane nodes, and detaches volumes from dead
// instances.
type Instances struct {
	ec2 instanceAPI
	ids func() topology.Bindings
}

type instanceAPI interface {
	DescribeInstances(context.Context, *ec2.DescribeInstancesInput, ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error)
	DescribeAvailabilityZones(context.Context, *ec2.DescribeAvailabilityZonesInput, ...func(*ec2.Options)) (*ec2.DescribeAvailabilityZonesOutput, error)
	DescribeLaunchTemplateVersions(context.Context, *ec2.DescribeLaunchTemplateVersionsInput, ...func(*ec2.Options)) (*ec2.DescribeLaunchTemplateVersionsOutput, error)
	DetachVolume(context.Context, *ec2.DetachVolumeInput, ...func(*ec2.Options)) (*ec2.DetachVolumeOutput, error)
}

// DescribeState returns the EC2 state of an instance, or [repair.StateNotListed] if EC2 does not list it. ended is when the instance was
// told to stop or terminate, or zero if EC2 does not say.
func (m Instances) DescribeState(ctx context.Context, instance string) (state string, ended time.Time, err error) {
	out, err := m.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{awsapi.Filter("instance-id", instance)}})
	if err != nil {
		return "", time.Time{}, err
	}
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			if i.State != nil {
				return string(i.State.Name), parseTransitionTime(aws.ToString(i.StateTransitionReason)), nil
			}
		}
	}
	return repair.StateNotListed, time.Time{}, nil
}

// parseTransitionTime extracts the time from a state transition reason such as "User initiated (2026-11-21 03:20:00 GMT)". It
// returns the zero time if there is none.
func parseTransitionTime(reason string) time.Time {
	_, text, _ := strings.Cut(reason, "(")
	text, _, _ = strings.Cut(text, ")")
	at, _ := time.Parse("2006-01-02 15:04:05 MST", text)
	return at
}

// ZoneDown reports whether AWS lists the availability zone in a state other than available.
func (m Instances) ZoneDown(ctx context.Context, zone string) (bool, error) {
	out, err := m.ec2.DescribeAvailabilityZones(ctx, &ec2.DescribeAvailabilityZonesInput{ZoneNames: []string{zone}})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(out.AvailabilityZones, func(z ec2types.AvailabilityZone) bool {
		return z.State != "" && z.State != ec2types.AvailabilityZoneStateAvailable
	}), nil
}

// maxActivities is how many scaling activities of a group are read. It covers more than an hour of failed launches.
const maxActivities = 50

// LastLaunch summarizes a group's recent launch attempts: when the last one that did not fail started, and, if later ones
// failed, since when and with which message.
func (g Groups) LastLaunch(ctx context.Context, group string) (repair.Launch, error) {
	out, err := g.api.DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(group), MaxRecords: aws.Int32(maxActivities),
	})
	if err != nil {
		return repair.Launch{}, err
	}
	var last repair.Launch
	for i, a := range out.Activities { // newest first
		if i == maxActivities-1 {
			last.Succeeded = aws.ToTime(a.StartTime) // the list is cut off here, so assume that an older launch succeeded
		}
		if !strings.HasPrefix(aws.ToString(a.Description), "Launching") {
			continue
		}
		if a.StatusCode != asgtypes.ScalingActivityStatusCodeFailed {
			last.Succeeded = aws.ToTime(a.StartTime)
			break
		}
		last.Failure = cmp.Or(last.Failure, aws.ToString(a.StatusMessage))
		last.Since = aws.ToTime(a.StartTime)
	}
	return last, nil
}

// Detach detaches the volume that advice names from its dead instance, by force if advice says so. It checks the instance's state
// again first, because a running instance may still write to the volume. The request names the instance, so it fails if the
// volume has moved to another one.
func (m Instances) Detach(ctx context.Context, advice repair.Advice, now time.Time) error {
	state, _, err := m.DescribeState(ctx, advice.Instance)
	if err != nil {
		return err
	}
	volume := repair.Volume{InstanceState: state, AttachedAt: advice.AttachedAt}
	force := advice.Verb == repair.ForceDetach
	if !volume.CanDetach(force, now) {
		return &condition.WaitError{Reason: condition.Of(condition.VolumeKept, "state", state), Idle: true}
	}
	_, err = m.ec2.DetachVolume(ctx, &ec2.DetachVolumeInput{
		VolumeId: aws.String(advice.Volume), InstanceId: aws.String(advice.Instance), Force: aws.Bool(force),
	})
	return WaitIfBusy(err, BusyWith("the volume"))
}

// ImageOf returns the AMI ID of a launch template version, or "" if the template or its AMI is unknown.
func (m Instances) ImageOf(ctx context.Context, template topology.Ref, version string) (string, error) {
	id, exists := m.ids().ID(template)
	if !exists {
		return "", nil
	}
	out, err := m.ec2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: &id, Versions: []string{version},
	})
	if err != nil {
		return "", err
	}
	for _, v := range out.LaunchTemplateVersions {
		if v.LaunchTemplateData != nil {
			return aws.ToString(v.LaunchTemplateData.ImageId), nil
		}
	}
	return "", nil
}

// Group returns the current state of the named group. It returns a wait error if AWS does not show the group.
func (g Groups) Group(ctx context.Context, name string) (controlplane.Group, error) {
	live, err := g.Describe(ctx, topology.AutoScalingGroup{Name: name})
	return GroupOf(live), err
}

// Mark records the progress of a rollout or repair, such as since when an instance is unhealthy, in a tag on a group. The tag is
// not propagated to instances.
func (g Groups) Mark(ctx context.Context, group, key string, value repair.Mark) error {
	return g.SetMark(ctx, group, key, value.String())
}

// SetMark sets one tag on a group. The tag is not propagated to instances.
func (g Groups) SetMark(ctx context.Context, group, key, value string) error {
	return g.updateTags(ctx, group, tagChange{set: topology.Tags{key: value}}, false)
}

// Unmark removes tags from a group.
func (g Groups) Unmark(ctx context.Context, group string, keys []string) error {
	return g.updateTags(ctx, group, tagChange{drop: keys}, false)
}

// TagInstance sets one tag on an instance.
func (g Groups) TagInstance(ctx context.Context, instance, key, value string) error {
	return setEC2Tags(ctx, g.ec2, instance, tagChange{set: topology.Tags{key: value}})
}

// UntagInstance removes one tag from an instance.
func (g Groups) UntagInstance(ctx context.Context, instance, key string) error {
	return setEC2Tags(ctx, g.ec2, instance, tagChange{drop: []string{key}})
}

// ListAPIServers lists the control-plane and API server instances that are not terminated. It searches by tag, so it also finds
// instances that are detached from their group. Only ID, Role and State are filled in.
func (c *Client) ListAPIServers(ctx context.Context) (found []topology.Instance, err error) {
	instances, err := awsapi.Instances(ctx, c.clients.EC2, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, c.cluster),
		awsapi.Filter("tag-key", topology.TagRoleControl, topology.TagRoleMaster, topology.TagRoleAPI),
		awsapi.Filter("instance-state-name", "pending", "running", "stopping", "stopped", "shutting-down"),
	}})
	for _, i := range instances {
		found = append(found, topology.Instance{ID: aws.ToString(i.InstanceId), Role: topology.RoleOf(userTags(i.Tags)), State: string(i.State.Name)})
	}
	return found, err
}
