package resource

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Volumes hold what nothing else has. No call here deletes or detaches one: how a volume goes when its cluster ends is in
// retire.go, and a volume of a dead instance is let go of in Instances.go.
func (e env) volumes() row {
	v := volumes{e}
	return handled(handler[topology.Volume]{
		find: v.find, make: v.make, tag: e.tag,
		// The tags come first, because AWS makes the second modification of a volume wait for hours.
		fields: []field[topology.Volume]{{"type sizeGiB iops throughput", v.modify, later}},
		// No plan asks for it, and this is the second lock on that door.
		remove: func(context.Context, task[topology.Volume]) error {
			return errors.New("an etcd volume is deleted only with its cluster")
		},
	})
}

type volumes struct{ env }

// find checks once more before a volume is made: an answer that lacked one must not put an empty one beside it, and a
// token keeps from that only as long as the commit is the same.
func (v volumes) find(ctx context.Context, t task[topology.Volume]) ([]string, error) {
	alive := awsapi.Filter("status", "creating", "available", "in-use")
	out, err := v.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: append(v.ours(t.want), alive)})
	if err != nil {
		return nil, err
	}
	return awsapi.Texts(out.Volumes, func(found ec2types.Volume) *string { return found.VolumeId }), nil
}

func (v volumes) make(ctx context.Context, t task[topology.Volume]) (string, error) {
	want := t.want
	in := &ec2.CreateVolumeInput{
		AvailabilityZone: &want.Zone, VolumeType: ec2types.VolumeType(want.Type), Size: aws.Int32(int32(want.SizeGiB)),
		Iops: awsapi.Positive(want.IOPS), Throughput: awsapi.Positive(want.Throughput), Encrypted: &want.Encrypted, KmsKeyId: awsapi.Present(want.KMSKey),
		TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeVolume, want.Tags),
	}
	return v.tokens().make(ctx, want.Ref(), in, func(token string) (string, error) {
		in.ClientToken = &token
		return idFrom(ctx, v.clients.EC2.CreateVolume, in, func(out *ec2.CreateVolumeOutput) *string { return out.VolumeId })
	}, v.lifeOf)
}

func (v volumes) lifeOf(ctx context.Context, id string) (life, error) {
	out, err := v.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{id}})
	if err != nil || len(out.Volumes) == 0 {
		return unseen, err
	}
	if topology.IsRetiredVolume(userTags(out.Volumes[0].Tags)) {
		return dead, nil // the token was that of the volume which is being replaced
	}
	switch out.Volumes[0].State {
	case ec2types.VolumeStateError:
		return dead, fmt.Errorf("AWS could not create volume %s; with encryption this usually means that its key cannot be used", id)
	case ec2types.VolumeStateDeleting, ec2types.VolumeStateDeleted:
		return dead, nil
	}
	return alive, nil
}

func (v volumes) modify(ctx context.Context, t task[topology.Volume]) error {
	if err := v.recordMountedSize(ctx, t); err != nil {
		return err
	}
	_, err := v.clients.EC2.ModifyVolume(ctx, &ec2.ModifyVolumeInput{
		VolumeId: &t.id, VolumeType: ec2types.VolumeType(t.want.Type), Size: aws.Int32(int32(t.want.SizeGiB)),
		Iops: awsapi.Positive(t.want.IOPS), Throughput: awsapi.Positive(t.want.Throughput),
	})
	if err != nil && awsapi.Busy(err) {
		reason := condition.Of(condition.VolumeJustChanged, "hours", modificationHours)
		return &condition.WaitError{Reason: reason.Suffix(" (AWS says " + awsapi.Code(err) + ")"), Idle: !t.change.HasPrefix("tags[")}
	}
	return WaitIfBusy(err, NotShown("the volume"))
}

// modificationHours is how long AWS lets a volume rest between two modifications (EBS user
// guide, "Requirements for Amazon EBS volume modifications").
const modificationHours = 6
