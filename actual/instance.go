package actual

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeInstances leaves out terminated instances, which AWS shows for another hour.
func observeInstances(ctx context.Context, o *observation) (err error) {
	alive := awsapi.Filter("instance-state-name", "pending", "running", "shutting-down", "stopping", "stopped")
	o.described, err = awsapi.Instances(ctx, o.clients.EC2, &ec2.DescribeInstancesInput{Filters: append(o.ours(), alive), MaxResults: page1000})
	return err
}

// membership is an instance as its Auto Scaling group sees it.
type membership struct {
	group string
	asgtypes.Instance
}

// memberships are of the instances in service, and of those that wait in warm pools where
// it is known which do.
func (o *observation) memberships(waiting map[string][]asgtypes.Instance) map[string]membership {
	byInstance := map[string]membership{}
	for _, g := range o.groups.found {
		name := aws.ToString(g.AutoScalingGroupName)
		for _, i := range slices.Concat(g.Instances, waiting[name]) {
			byInstance[aws.ToString(i.InstanceId)] = membership{name, i}
		}
	}
	return byInstance
}

// Tags that EC2 puts on what a launch template made; they stay when an instance leaves
// its group.
const (
	tagTemplateID      = "aws:ec2launchtemplate:id"
	tagTemplateVersion = "aws:ec2launchtemplate:version"
)

// madeFrom is the template version that an instance was made from. The instance knows
// best, the group's word is for instances that do not say.
func (o *observation) madeFrom(i ec2types.Instance, m membership) templateVersion {
	id := awsapi.TagOf(i.Tags, tagTemplateID)
	version := awsapi.TagOf(i.Tags, tagTemplateVersion)
	if id != "" && version != "" {
		return templateVersion{id, version}
	}
	if m.LaunchTemplate == nil {
		return templateVersion{}
	}
	return o.resolve(aws.ToString(m.LaunchTemplate.LaunchTemplateId), aws.ToString(m.LaunchTemplate.Version))
}

func convertInstances(o *observation) {
	members := o.memberships(o.groups.warm)
	for _, i := range o.described {
		tags := ec2Tags(i.Tags)
		if !o.owns(tags) {
			continue
		}
		member := members[aws.ToString(i.InstanceId)]
		version := o.madeFrom(i, member)
		instance := topology.Instance{
			ID:           aws.ToString(i.InstanceId),
			Role:         topology.RoleOf(tags),
			NodePool:     tags[topology.TagNodePool],
			Subnet:       o.ref(i.SubnetId),
			InstanceType: string(i.InstanceType),
			Template:     o.launchTemplates.digests[version],
			Lifecycle:    string(member.LifecycleState),
			Healthy:      strings.EqualFold(aws.ToString(member.HealthStatus), "Healthy"),
			Launched:     aws.ToTime(i.LaunchTime),
			MountedGiB:   mountedSizes(tags),
		}
		if group := (topology.Ref{Kind: topology.KindAutoScalingGroup, Name: member.group}); o.resources[group] != nil {
			instance.Group = group
		} else if left := (topology.Ref{Kind: topology.KindAutoScalingGroup, Name: tags[topology.TagDetachedFrom]}); o.resources[left] != nil {
			instance.Detached = left
		}
		if i.State != nil {
			instance.State = string(i.State.Name)
		}
		if i.Placement != nil {
			instance.Zone = aws.ToString(i.Placement.AvailabilityZone)
		}
		instance.ReadyAfter, _ = time.ParseDuration(tags[topology.TagReadyAfter]) // none, or no reliable source
		instance.PrivateIP, _ = netip.ParseAddr(aws.ToString(i.PrivateIpAddress)) // none yet while pending
		o.instances = append(o.instances, instance)
	}
	slices.SortFunc(o.instances, func(a, b topology.Instance) int { return strings.Compare(a.ID, b.ID) })
}

// mountedSizes reads [topology.TagMountedSize].
func mountedSizes(tags topology.Tags) (sizes map[string]int) {
	for key, value := range tags {
		member, found := strings.CutPrefix(key, topology.TagMountedSize)
		if size, err := strconv.Atoi(value); found && err == nil {
			if sizes == nil {
				sizes = map[string]int{}
			}
			sizes[member] = size
		}
	}
	return sizes
}
