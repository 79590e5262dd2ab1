package resource

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A Reader reads the current state of the control plane's Auto Scaling groups, instances, etcd volumes and load balancer targets
// from AWS. It implements [controlplane.Reader].
type Reader struct {
	Groups
	Instances
	ec2       *ec2.Client
	balancers Balancers
}

// Facts concurrently reads the given groups and volumes, the control-plane instances, and the target health of the given load
// balancers.
func (r Reader) Facts(ctx context.Context, groups []string, volumes, balancers []topology.Ref) (facts controlplane.Facts, err error) {
	err = awsapi.RunConcurrently(
		func() error {
			found, err := r.Find(ctx, groups...)
			facts.Groups = map[string]controlplane.Group{}
			for _, g := range found {
				facts.Groups[aws.ToString(g.AutoScalingGroupName)] = GroupOf(g)
			}
			return err
		},
		func() (err error) { facts.Instances, err = r.ControlPlaneInstances(ctx); return },
		func() (err error) { facts.Volumes, err = r.Volumes(ctx, volumes); return },
		func() (err error) { facts.Targets, err = r.balancers.Health(ctx, balancers); return },
	)
	return facts, err
}

// GroupOf converts an Auto Scaling group from the SDK's type to a [controlplane.Group]. Of the tags it keeps only those in which
// Quorate records the progress of rollouts and repairs.
func GroupOf(g asgtypes.AutoScalingGroup) controlplane.Group {
	spec := awsapi.LaunchTemplateOf(g)
	group := controlplane.Group{
		Marks: topology.Tags{}, UsesLaunchTemplate: spec != nil, Desired: int(aws.ToInt32(g.DesiredCapacity)), Deleting: aws.ToString(g.Status) != "",
		Suspended: slices.ContainsFunc(g.SuspendedProcesses, func(p asgtypes.SuspendedProcess) bool { return aws.ToString(p.ProcessName) == "Launch" }),
	}
	if spec != nil {
		group.Pinned = aws.ToString(spec.Version)
	}
	for _, t := range g.Tags {
		if topology.IsMarkTag(aws.ToString(t.Key)) {
			group.Marks[aws.ToString(t.Key)] = aws.ToString(t.Value)
		}
	}
	for _, i := range g.Instances {
		group.Instances = append(group.Instances, controlplane.GroupInstance{
			ID: aws.ToString(i.InstanceId), Lifecycle: string(i.LifecycleState), Health: aws.ToString(i.HealthStatus),
		})
	}
	return group
}

// ControlPlaneInstances returns the cluster's pending and running control-plane instances, by instance ID.
func (r Reader) ControlPlaneInstances(ctx context.Context) (map[string]controlplane.Instance, error) {
	instances, err := awsapi.Instances(ctx, r.ec2, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, r.cluster), awsapi.Filter("tag:"+topology.TagRoleControl, "1"),
		awsapi.Filter("instance-state-name", "pending", "running"),
	}})
	found := map[string]controlplane.Instance{}
	for _, i := range instances {
		found[aws.ToString(i.InstanceId)] = instanceOf(i)
	}
	return found, err
}

// tagTemplateVersion is the tag in which AWS records the launch template version of an instance.
const tagTemplateVersion = "aws:ec2launchtemplate:version"

// instanceOf converts an EC2 instance to a [controlplane.Instance]. Missing or malformed tags give zero values.
func instanceOf(i ec2types.Instance) controlplane.Instance {
	instance := controlplane.Instance{
		Instance: repair.Instance{
			ID: aws.ToString(i.InstanceId), Version: awsapi.TagValue(i.Tags, tagTemplateVersion), Image: aws.ToString(i.ImageId), Launched: aws.ToTime(i.LaunchTime),
		},
		HasReadyAfterTag: awsapi.TagValue(i.Tags, topology.TagReadyAfter) != "",
	}
	if i.Placement != nil {
		instance.Zone = aws.ToString(i.Placement.AvailabilityZone)
	}
	instance.Leaving, _ = time.Parse(time.RFC3339, awsapi.TagValue(i.Tags, topology.TagLeaving))
	instance.Transfers = controlplane.ParseTransferAttempts(awsapi.TagValue(i.Tags, topology.TagLeadershipTransfer))
	instance.EtcdVersions = awsapi.TagValue(i.Tags, topology.TagEtcdVersions)
	instance.Address, _ = netip.ParseAddr(aws.ToString(i.PrivateIpAddress))
	return instance
}

// Volumes returns the tags and attachments of the given volumes. Volumes whose AWS ID is unknown are skipped.
func (r Reader) Volumes(ctx context.Context, refs []topology.Ref) (map[topology.Ref]controlplane.Volume, error) {
	known := r.ids()
	refsByID := map[string]topology.Ref{}
	for _, ref := range refs {
		if id, ok := known.ID(ref); ok {
			refsByID[id] = ref
		}
	}
	if len(refsByID) == 0 {
		return nil, nil
	}
	out, err := r.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: slices.Sorted(maps.Keys(refsByID))})
	if err != nil {
		return nil, err
	}
	found := map[topology.Ref]controlplane.Volume{}
	for _, v := range out.Volumes {
		volume := controlplane.Volume{ID: aws.ToString(v.VolumeId), Tags: userTags(v.Tags)}
		for _, a := range v.Attachments {
			volume.Attachments = append(volume.Attachments, controlplane.Attachment{Instance: aws.ToString(a.InstanceId), State: string(a.State), Since: aws.ToTime(a.AttachTime)})
		}
		found[refsByID[volume.ID]] = volume
	}
	return found, nil
}

// Impaired reports whether the instance fails EC2's instance or system status check.
func (r Reader) Impaired(ctx context.Context, instance string) (bool, error) {
	out, err := r.ec2.DescribeInstanceStatus(ctx, &ec2.DescribeInstanceStatusInput{InstanceIds: []string{instance}})
	if err != nil {
		return false, err
	}
	impaired := func(check *ec2types.InstanceStatusSummary) bool {
		return check != nil && check.Status == ec2types.SummaryStatusImpaired
	}
	return slices.ContainsFunc(out.InstanceStatuses, func(s ec2types.InstanceStatus) bool {
		return impaired(s.InstanceStatus) || impaired(s.SystemStatus)
	}), nil
}
