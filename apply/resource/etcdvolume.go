package resource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// CreateVolume creates an etcd volume that is in no plan, as an etcd restore does. EC2's idempotency token is derived from seed
// instead of the Git commit, so it stays the same if a later commit resumes the restore.
//
// If spare is the ID of a [topology.SpareVolume] that still exists, that becomes the volume.
func (c *Client) CreateVolume(ctx context.Context, v topology.Volume, seed, spare string) error {
	if spare != "" {
		state, err := volumes{c.env}.checkLiveness(ctx, spare)
		switch {
		case state == resourceLive:
			return c.tagEC2(ctx, spare, tagChange{set: v.Tags})
		case state == resourceDead, awscall.IsNotFound(err):
			// The control plane is down, so a new volume is better than none.
		case err != nil:
			return fmt.Errorf("describe the spare volume %s: %w", spare, err)
		default:
			return condition.Wait(NotVisibleYet(spare)) // it may have its tags already, and a member must not get two volumes
		}
	}

	e := c.env
	e.commit = seed
	_, err := e.volumes().create(ctx, v, c.IDs())
	return err
}

// maxTagValue is EC2's limit, in characters.
const maxTagValue = 256

// RetireVolume removes a volume from its etcd member by retagging it, and keeps its data. It is idempotent. extra holds
// additional tags to set.
//
// etcd-manager finds volumes by their tags, so no instance attaches this one again, and the next reconcile creates an empty
// replacement without asking the user to confirm the loss. The volume is not detached: an instance that has it continues to use
// it.
func (c *Client) RetireVolume(ctx context.Context, id string, volume topology.Volume, reason string, extra topology.Tags) error {
	datedReason := c.now().UTC().Format(time.RFC3339) + " " + reason
	tags := topology.Tags{
		topology.TagRetiredFrom:   volume.Name,
		topology.TagRetiredReason: printable.Shorten(datedReason, maxTagValue),
	}
	maps.Copy(tags, extra)

	// The volume counts as retired as soon as the etcd tag is removed. The Name tag is removed in the same call, because kops
	// fails if two volumes have the same name.
	obsolete := []string{topology.TagName, topology.TagEtcdPrefix + volume.EtcdCluster}
	if err := c.tagEC2(ctx, id, tagChange{set: tags, drop: obsolete}); err != nil {
		return fmt.Errorf("replace its etcd tags: %w", err)
	}

	newName := topology.Tags{topology.TagName: "retired." + volume.Name}
	if err := c.tagEC2(ctx, id, tagChange{set: newName}); err != nil {
		return fmt.Errorf("rename it: %w", err)
	}
	return nil
}

// IsVolumeUsable reports whether a volume exists and is not retired, so that etcd-manager could attach it.
func (c *Client) IsVolumeUsable(ctx context.Context, id string) (bool, error) {
	out, err := c.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{id}})
	if awscall.Code(err) == "InvalidVolume.NotFound" {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	return slices.ContainsFunc(out.Volumes, func(v ec2types.Volume) bool {
		exists := v.State == ec2types.VolumeStateAvailable || v.State == ec2types.VolumeStateInUse
		return exists && !topology.IsRetiredVolume(userTags(v.Tags))
	}), nil
}

// recordMountedSize records a volume's size in a tag on its instance, before the volume grows. Afterwards this tag is the only
// sign that the instance must be replaced to use the new size. An existing tag is kept, because the file system still has that
// earlier size.
func (v volumes) recordMountedSize(ctx context.Context, t task[topology.Volume]) error {
	if t.want.SizeGiB <= t.have.SizeGiB {
		return nil
	}

	out, err := v.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{t.id}})
	if err != nil {
		return RequeueIfBusy(err, NotVisibleYet("the volume"))
	}
	if len(out.Volumes) == 0 || len(out.Volumes[0].Attachments) == 0 {
		return nil
	}

	instanceID := aws.ToString(out.Volumes[0].Attachments[0].InstanceId)
	key := topology.TagMountedSize + t.want.EtcdCluster + "/" + t.want.Member
	found, err := awsapi.Instances(ctx, v.clients.EC2, &ec2.DescribeInstancesInput{
		Filters: []ec2types.Filter{awsapi.Filter("instance-id", instanceID)},
	})
	if err != nil {
		return fmt.Errorf("read the tags of %s: %w", instanceID, err)
	}
	if len(found) > 0 && awsapi.TagValue(found[0].Tags, key) != "" {
		return nil
	}

	return v.tagEC2(ctx, instanceID, tagChange{set: topology.Tags{key: strconv.Itoa(t.have.SizeGiB)}})
}

// CheckVolumeGrowth returns a wait error until a new instance would see the new size of the group's volumes. That is the case
// once a modification reaches the state "optimizing" (EBS user guide, "Extend the file system after resizing an Amazon EBS
// volume").
func (c *Client) CheckVolumeGrowth(ctx context.Context, change diff.Change, observed topology.Topology) error {
	for _, instance := range change.Old {
		for _, want := range instance.EnlargedVolumes {
			have, _ := topology.Find[topology.Volume](observed, want.Ref())
			hasGrown, err := c.hasGrown(ctx, have, want)
			if err != nil {
				return fmt.Errorf("check whether %s has grown: %w", want.Ref(), err)
			}
			if !hasGrown {
				return condition.WaitIdle(BusyWith("resizing " + want.Ref().String()))
			}
		}
	}
	return nil
}

// hasGrown reports whether a new instance would see the wanted size of a volume.
func (c *Client) hasGrown(ctx context.Context, have, want topology.Volume) (bool, error) {
	id, _ := c.IDs().ID(want.Ref()) // only an observed volume is enlarged, so its ID is known
	out, err := c.clients.EC2.DescribeVolumesModifications(ctx, &ec2.DescribeVolumesModificationsInput{
		Filters: []ec2types.Filter{awsapi.Filter("volume-id", id)},
	})
	if err != nil {
		return false, err
	}

	// AWS eventually stops listing a finished modification.
	if len(out.VolumesModifications) == 0 {
		return have.SizeGiB >= want.SizeGiB, nil
	}

	showsWantedSize := func(m ec2types.VolumeModification) bool { return isResizeVisible(m, want.SizeGiB) }
	return slices.ContainsFunc(out.VolumesModifications, showsWantedSize), nil
}

// isResizeVisible reports whether a modification shows that the volume has at least sizeGiB. A later modification that started
// from that size also counts, whatever its state.
func isResizeVisible(m ec2types.VolumeModification, sizeGiB int) bool {
	applied := m.ModificationState == ec2types.VolumeModificationStateOptimizing ||
		m.ModificationState == ec2types.VolumeModificationStateCompleted
	return (applied && int(aws.ToInt32(m.TargetSize)) >= sizeGiB) || int(aws.ToInt32(m.OriginalSize)) >= sizeGiB
}
