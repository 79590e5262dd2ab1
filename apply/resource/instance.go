package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// DetachVolume detaches a volume. The request names the instance, so it fails if the volume has moved to another one.
func (c *Client) DetachVolume(ctx context.Context, volume, instance string, force bool) error {
	_, err := c.clients.EC2.DetachVolume(ctx, &ec2.DetachVolumeInput{VolumeId: &volume, InstanceId: &instance, Force: &force})
	return RequeueIfBusy(err, BusyWith("the volume"))
}

// SetMark sets one tag on a group. The tag is not propagated to instances.
func (g Groups) SetMark(ctx context.Context, group, key, value string) error {
	return g.updateTags(ctx, group, tagChange{set: topology.Tags{key: value}}, onlyOnGroup)
}

// Unmark removes tags from a group.
func (g Groups) Unmark(ctx context.Context, group string, keys []string) error {
	return g.updateTags(ctx, group, tagChange{drop: keys}, onlyOnGroup)
}

// TagInstance sets one tag on an instance.
func (g Groups) TagInstance(ctx context.Context, instance, key, value string) error {
	return setEC2Tags(ctx, g.ec2, instance, tagChange{set: topology.Tags{key: value}})
}

// UntagInstance removes one tag from an instance.
func (g Groups) UntagInstance(ctx context.Context, instance, key string) error {
	return setEC2Tags(ctx, g.ec2, instance, tagChange{drop: []string{key}})
}

// maxRetagged is how many resources one request of [Client.Retag] names. EC2's API reference recommends smaller batches than its limit.
const maxRetagged = awsapi.MaxTaggedResources / 5

// Retag removes and then sets tags of EC2 resources. In that order, a resource stays within AWS's limit on its tags.
func (c *Client) Retag(ctx context.Context, ids []string, tags diff.KeyChange) error {
	return awsapi.ForEachBatch(ids, maxRetagged, func(batch []string) error {
		if err := deleteEC2Tags(ctx, c.clients.EC2, batch, tags.Remove); err != nil {
			return err
		}
		return createEC2Tags(ctx, c.clients.EC2, batch, tags.Set)
	})
}
