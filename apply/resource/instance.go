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

// Instances reads what repairs need to know of instances, and detaches volumes from dead ones.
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

// StateOf is EC2's state of an instance, or [repair.NotShown], and when it was told to end, if EC2 says.
func (m Instances) StateOf(ctx context.Context, instance string) (state string, ended time.Time, err error) {
	out, err := m.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{awsapi.Filter("instance-id", instance)}})
	if err != nil {
		return "", time.Time{}, err
	}
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			if i.State != nil {
				return string(i.State.Name), transition(aws.ToString(i.StateTransitionReason)), nil
			}
		}
	}
	return repair.NotShown, time.Time{}, nil
}

// transition reads the time in EC2's words, as in "User initiated (2026-11-21 03:20:00 GMT)"; zero if
// there is none.
func transition(reason string) time.Time {
	_, text, _ := strings.Cut(reason, "(")
	text, _, _ = strings.Cut(text, ")")
	at, _ := time.Parse("2006-01-02 15:04:05 MST", text)
	return at
}

// ZoneDown reports that AWS calls the zone anything but available.
func (m Instances) ZoneDown(ctx context.Context, zone string) (bool, error) {
	out, err := m.ec2.DescribeAvailabilityZones(ctx, &ec2.DescribeAvailabilityZonesInput{ZoneNames: []string{zone}})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(out.AvailabilityZones, func(z ec2types.AvailabilityZone) bool {
		return z.State != "" && z.State != ec2types.AvailabilityZoneStateAvailable
	}), nil
}

// launchesRead is how many activities of a group are read: more than an hour of failures.
const launchesRead = 50

// LastLaunch reads the newest attempts of a group to make instances.
func (g Groups) LastLaunch(ctx context.Context, group string) (repair.Launch, error) {
	out, err := g.api.DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(group), MaxRecords: aws.Int32(launchesRead),
	})
	if err != nil {
		return repair.Launch{}, err
	}
	var last repair.Launch
	for i, a := range out.Activities { // the newest first
		if i == launchesRead-1 {
			last.Succeeded = aws.ToTime(a.StartTime) // any launch that was not read may have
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

// Detach takes a volume from a dead instance. Whether that is dead is asked again right before, for what
// runs may write; and the call names the instance, so that it fails if another one has the volume by now.
func (m Instances) Detach(ctx context.Context, a repair.Advice, now time.Time) error {
	state, _, err := m.StateOf(ctx, a.Instance)
	if err != nil {
		return err
	}
	holder := repair.Volume{HolderState: state, Attached: a.Attached}
	if force := a.Verb == repair.ForceDetach; !holder.MayLose(force, now) {
		return &condition.WaitError{Reason: condition.Of(condition.VolumeKept, "state", state), Idle: true}
	}
	_, err = m.ec2.DetachVolume(ctx, &ec2.DetachVolumeInput{
		VolumeId: aws.String(a.Volume), InstanceId: aws.String(a.Instance), Force: aws.Bool(a.Verb == repair.ForceDetach),
	})
	return WaitIfBusy(err, BusyWith("the volume"))
}

// ImageOf is the AMI of a template version; empty if that is not known.
func (m Instances) ImageOf(ctx context.Context, template topology.Ref, version string) (string, error) {
	id, made := m.ids().ID(template)
	if !made {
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

// Group is a group as it is now.
func (g Groups) Group(ctx context.Context, name string) (controlplane.Group, error) {
	live, err := g.Live(ctx, topology.AutoScalingGroup{Name: name})
	return GroupOf(live), err
}

// Mark writes one tag on a group; its instances do not get it.
func (g Groups) Mark(ctx context.Context, group, key string, value repair.Mark) error {
	return g.SetMark(ctx, group, key, value.String())
}

// SetMark is [Groups.Mark] for a value of any form.
func (g Groups) SetMark(ctx context.Context, group, key, value string) error {
	return g.tag(ctx, group, tagChange{set: topology.Tags{key: value}}, false)
}

// Unmark takes marks away.
func (g Groups) Unmark(ctx context.Context, group string, keys []string) error {
	return g.tag(ctx, group, tagChange{drop: keys}, false)
}

// TagInstance writes one tag on an instance.
func (g Groups) TagInstance(ctx context.Context, instance, key, value string) error {
	return setTags(ctx, g.ec2, instance, tagChange{set: topology.Tags{key: value}})
}

// UntagInstance takes one away.
func (g Groups) UntagInstance(ctx context.Context, instance, key string) error {
	return setTags(ctx, g.ec2, instance, tagChange{drop: []string{key}})
}

// ListAPIServers finds control-plane and API server instances by their tags, so that detached ones count, too. It fills
// in only ID, Role and State.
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
