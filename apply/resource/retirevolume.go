package resource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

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
