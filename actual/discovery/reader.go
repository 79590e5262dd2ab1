package discovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// AWSReader is the [actual.Reader] of one cluster.
type AWSReader struct {
	Clients awsapi.Clients
	Cluster string
}

// ControlPlane concurrently reads the control-plane groups of want, their instances and targets, and the etcd volumes.
func (r AWSReader) ControlPlane(ctx context.Context, want topology.Topology, ids topology.Bindings) (actual.Resources, error) {
	var names []string
	var balancers []topology.Ref
	for _, group := range topology.ControlPlaneGroups(want) {
		names = append(names, group.Name)
		balancers = append(balancers, actual.BalancersOf(group)...)
	}

	var found actual.Resources
	err := awsapi.RunConcurrently(
		func() (err error) {
			found.Groups, err = r.readGroups(ctx, names...)
			return err
		},
		func() (err error) {
			found.Instances, err = r.readInstances(ctx)
			return err
		},
		func() (err error) {
			found.Volumes, err = r.readVolumes(ctx, topology.EtcdVolumes(want), ids)
			return err
		},
		func() (err error) {
			found.Targets, err = r.Targets(ctx, topology.SortRefs(balancers), ids)
			return err
		},
	)
	if err != nil {
		return actual.Resources{}, err
	}
	return found, nil
}

// Group returns the current state of the named group, or a [*condition.WaitError] if AWS does not show it.
func (r AWSReader) Group(ctx context.Context, name string) (actual.Group, error) {
	found, err := r.readGroups(ctx, name)
	if err != nil {
		return actual.Group{}, err
	}
	if len(found) == 0 {
		return actual.Group{}, condition.Wait(condition.Of(condition.NotShownYet, "what", "the group"))
	}
	return found[name], nil
}

func (r AWSReader) readGroups(ctx context.Context, names ...string) (map[string]actual.Group, error) {
	out, err := r.Clients.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{
		AutoScalingGroupNames: names,
	})
	if err != nil {
		return nil, fmt.Errorf("describe Auto Scaling group %s: %w", strings.Join(names, ", "), err)
	}

	groups := map[string]actual.Group{}
	for _, group := range out.AutoScalingGroups {
		groups[aws.ToString(group.AutoScalingGroupName)] = GroupOf(group)
	}
	return groups, nil
}

// GroupOf converts an Auto Scaling group from the SDK's type to a [actual.Group]. Of the tags it keeps only those in which
// Quorate records the progress of rollouts and repairs.
func GroupOf(found asgtypes.AutoScalingGroup) actual.Group {
	spec := awsapi.LaunchTemplateOf(found)
	group := actual.Group{
		UsesLaunchTemplate: spec != nil,
		Version:            aws.ToString(valueOrZero(spec).Version),
		Desired:            int(aws.ToInt32(found.DesiredCapacity)),
		Deleting:           aws.ToString(found.Status) != "",
		Suspended: slices.ContainsFunc(found.SuspendedProcesses, func(p asgtypes.SuspendedProcess) bool {
			return aws.ToString(p.ProcessName) == "Launch"
		}),
	}

	marks := topology.Tags{}
	for _, tag := range found.Tags {
		if topology.IsMarkTag(aws.ToString(tag.Key)) {
			marks[aws.ToString(tag.Key)] = aws.ToString(tag.Value)
		}
	}
	group.Marks = groupstatus.ParseMarks(format.MigrateTags(marks))

	for _, instance := range found.Instances {
		group.Instances = append(group.Instances, actual.GroupInstance{
			ID:        aws.ToString(instance.InstanceId),
			Lifecycle: string(instance.LifecycleState),
			Health:    aws.ToString(instance.HealthStatus),
			Protected: aws.ToBool(instance.ProtectedFromScaleIn),
		})
	}
	return group
}

// readInstances returns the cluster's pending and running control-plane instances, by instance ID.
func (r AWSReader) readInstances(ctx context.Context) (map[string]actual.Instance, error) {
	instances, err := awsapi.Instances(ctx, r.Clients.EC2, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, r.Cluster),
		awsapi.Filter("tag-key", topology.TagRoleControl, topology.TagRoleMaster),
		awsapi.Filter("instance-state-name", "pending", "running"),
	}})
	if err != nil {
		return nil, fmt.Errorf("list the control-plane instances of %s: %w", r.Cluster, err)
	}

	found := map[string]actual.Instance{}
	for _, instance := range instances {
		found[aws.ToString(instance.InstanceId)] = instanceOf(instance)
	}
	return found, nil
}

// instanceOf converts an EC2 instance to an [actual.Instance]. Missing or malformed tags give zero values.
func instanceOf(found ec2types.Instance) actual.Instance {
	tag := func(key string) string { return awsapi.TagValue(found.Tags, key) }
	leaving, _ := time.Parse(time.RFC3339, tag(topology.TagLeaving))
	address, _ := netip.ParseAddr(aws.ToString(found.PrivateIpAddress))

	return actual.Instance{
		ID:               aws.ToString(found.InstanceId),
		Version:          tag(tagTemplateVersion),
		Launched:         aws.ToTime(found.LaunchTime),
		Zone:             aws.ToString(valueOrZero(found.Placement).AvailabilityZone),
		Address:          address,
		Leaving:          leaving,
		HasReadyAfterTag: tag(topology.TagReadyAfter) != "",
		Transfers:        actual.ParseTransferAttempts(tag(topology.TagLeadershipTransfer)),
		EtcdVersions:     tag(topology.TagEtcdVersions),
	}
}

// readVolumes returns the tags and attachments of the given volumes. Volumes whose AWS ID is unknown are skipped.
func (r AWSReader) readVolumes(ctx context.Context, volumes []topology.Volume, ids topology.Bindings) (map[topology.Ref]actual.Volume, error) {
	refsByID := map[string]topology.Ref{}
	for _, volume := range volumes {
		if id, ok := ids.ID(volume.Ref()); ok {
			refsByID[id] = volume.Ref()
		}
	}
	if len(refsByID) == 0 {
		return nil, nil
	}

	out, err := r.Clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: slices.Sorted(maps.Keys(refsByID))})
	if err != nil {
		return nil, fmt.Errorf("describe the etcd volumes of %s: %w", r.Cluster, err)
	}

	found := map[topology.Ref]actual.Volume{}
	for _, described := range out.Volumes {
		volume := actual.Volume{ID: aws.ToString(described.VolumeId), Created: aws.ToTime(described.CreateTime), Tags: ec2Tags(described.Tags)}
		for _, attachment := range described.Attachments {
			volume.Attachments = append(volume.Attachments, actual.Attachment{
				Instance: aws.ToString(attachment.InstanceId),
				State:    string(attachment.State),
				Since:    aws.ToTime(attachment.AttachTime),
			})
		}
		found[refsByID[volume.ID]] = volume
	}
	return found, nil
}

// StatusChecks reports for each instance, by ID, whether it fails EC2's instance or system status check. It makes one request,
// which takes 1 to 100 instances.
func (r AWSReader) StatusChecks(ctx context.Context, instances ...string) map[string]actual.StatusCheck {
	checks := map[string]actual.StatusCheck{}
	out, err := r.Clients.EC2.DescribeInstanceStatus(ctx, &ec2.DescribeInstanceStatusInput{InstanceIds: instances})
	if err != nil {
		for _, id := range instances {
			checks[id] = actual.StatusCheck{Err: fmt.Errorf("read the status of instance %s: %w", id, err)}
		}
		return checks
	}

	// EC2 omits the instances that are not running.
	for _, id := range instances {
		checks[id] = actual.StatusCheck{}
	}

	impaired := func(check *ec2types.InstanceStatusSummary) bool {
		return check != nil && check.Status == ec2types.SummaryStatusImpaired
	}
	for _, status := range out.InstanceStatuses {
		checks[aws.ToString(status.InstanceId)] = actual.StatusCheck{Impaired: impaired(status.InstanceStatus) || impaired(status.SystemStatus)}
	}
	return checks
}

// DescribeState returns the EC2 state of an instance, or [actual.StateNotListed] if EC2 does not list it. ended is when the instance was
// told to stop or terminate, or zero if EC2 does not say.
func (r AWSReader) DescribeState(ctx context.Context, instance string) (state string, ended time.Time, err error) {
	out, err := r.Clients.EC2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{
		Filters: []ec2types.Filter{awsapi.Filter("instance-id", instance)},
	})
	if err != nil {
		return "", time.Time{}, fmt.Errorf("describe instance %s: %w", instance, err)
	}

	for _, reservation := range out.Reservations {
		for _, found := range reservation.Instances {
			if found.State != nil {
				return string(found.State.Name), parseTransitionTime(aws.ToString(found.StateTransitionReason)), nil
			}
		}
	}
	return actual.StateNotListed, time.Time{}, nil
}

// parseTransitionTime extracts the time from a state transition reason such as "User initiated (2026-11-21 03:20:00 GMT)". It
// returns the zero time if there is none.
func parseTransitionTime(reason string) time.Time {
	_, text, _ := strings.Cut(reason, "(")
	text, _, _ = strings.Cut(text, ")")
	at, _ := time.Parse("2006-01-02 15:04:05 MST", text)
	return at
}

// ListAPIServers lists the control-plane and API server instances that are not terminated. It searches by tag, so it also finds
// instances that are detached from their group. Only ID, Role and State are filled in.
func (r AWSReader) ListAPIServers(ctx context.Context) ([]topology.Instance, error) {
	instances, err := awsapi.Instances(ctx, r.Clients.EC2, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, r.Cluster),
		awsapi.Filter("tag-key", topology.TagRoleControl, topology.TagRoleMaster, topology.TagRoleAPI),
		awsapi.Filter("instance-state-name", "pending", "running", "stopping", "stopped", "shutting-down"),
	}})
	if err != nil {
		return nil, fmt.Errorf("list the control-plane and API server instances of %s: %w", r.Cluster, err)
	}

	var found []topology.Instance
	for _, instance := range instances {
		found = append(found, topology.Instance{
			ID:    aws.ToString(instance.InstanceId),
			Role:  topology.RoleOf(ec2Tags(instance.Tags)),
			State: string(instance.State.Name),
		})
	}
	return found, nil
}

// ZoneDown reports whether AWS lists the availability zone as impaired or unavailable.
func (r AWSReader) ZoneDown(ctx context.Context, zone string) (bool, error) {
	out, err := r.Clients.EC2.DescribeAvailabilityZones(ctx, &ec2.DescribeAvailabilityZonesInput{ZoneNames: []string{zone}})
	if err != nil {
		return false, fmt.Errorf("describe zone %s: %w", zone, err)
	}

	return slices.ContainsFunc(out.AvailabilityZones, func(z ec2types.AvailabilityZone) bool {
		return z.State == ec2types.AvailabilityZoneStateImpaired || z.State == ec2types.AvailabilityZoneStateUnavailable
	}), nil
}

// ImageOf returns the AMI ID of a launch template version, or "" if the template or its AMI is unknown.
func (r AWSReader) ImageOf(ctx context.Context, templateID, version string) (string, error) {
	if templateID == "" {
		return "", nil
	}

	out, err := r.Clients.EC2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: &templateID,
		Versions:         []string{version},
	})
	if err != nil {
		return "", fmt.Errorf("describe version %s of launch template %s: %w", version, templateID, err)
	}

	for _, v := range out.LaunchTemplateVersions {
		if v.LaunchTemplateData != nil {
			return aws.ToString(v.LaunchTemplateData.ImageId), nil
		}
	}
	return "", nil
}

// IsImageGone reports whether EC2 answers, and no longer lists the AMI.
func (r AWSReader) IsImageGone(ctx context.Context, ami string) bool {
	images, err := awsapi.Images(ctx, r.Clients.EC2, &ec2.DescribeImagesInput{ImageIds: []string{ami}})
	if err != nil {
		return false // absence needs proof
	}
	return len(images) == 0
}

// Snapshots finds the cluster's etcd snapshots by the tags that were copied from their volumes, which need not exist any more.
func (r AWSReader) Snapshots(ctx context.Context) (actual.Snapshots, error) {
	listed, err := awsapi.OwnSnapshots(ctx, r.Clients.EC2, awsapi.Filter("tag:"+topology.TagCluster, r.Cluster))
	if err != nil {
		return nil, fmt.Errorf("list the etcd snapshots of %s: %w", r.Cluster, err)
	}

	var found actual.Snapshots
	for _, snapshot := range listed {
		// kops names a volume MEMBER.etcd-ETCD.CLUSTER.
		name := strings.TrimSuffix(awsapi.TagValue(snapshot.Tags, "Name"), "."+r.Cluster)
		member, etcd, isEtcd := strings.Cut(name, ".etcd-")

		// Only the snapshots that Quorate has taken have a time in this tag. For all others, taggedAt is zero.
		taggedAt, _ := time.Parse(time.RFC3339, awsapi.TagValue(snapshot.Tags, topology.TagBackup))
		if !isEtcd && taggedAt.IsZero() {
			continue
		}

		found = append(found, actual.Snapshot{
			ID:        aws.ToString(snapshot.SnapshotId),
			Etcd:      etcd,
			Member:    member,
			Volume:    aws.ToString(snapshot.VolumeId),
			Time:      cmp.Or(taggedAt, aws.ToTime(snapshot.StartTime)),
			SizeGiB:   int(aws.ToInt32(snapshot.VolumeSize)),
			State:     actual.SnapshotState(snapshot.State),
			IsRoutine: !taggedAt.IsZero(),
			Progress:  aws.ToString(snapshot.Progress),
			Message:   aws.ToString(snapshot.StateMessage),
		})
	}

	slices.SortFunc(found, func(a, b actual.Snapshot) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return found, nil
}
