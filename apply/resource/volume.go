package resource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// volumes returns the handler for etcd volumes. Their data is irreplaceable, so this handler never deletes or detaches one. See
// volumedeletion.go for deleting a cluster's volumes, and [Client.DetachVolume] for detaching one from a dead instance.
func (e env) volumes() kindHandler {
	v := volumes{e}
	return newKindHandler(handler[topology.Volume]{
		find:       v.findExisting,
		create:     v.create,
		updateTags: e.tagEC2,
		// Tags are updated before the volume is modified, because AWS can delay a modification for hours.
		updaters: []fieldUpdater[topology.Volume]{
			{
				fields: []string{"type", "sizeGiB", "iops", "throughput"},
				update: v.modifyVolume,
			},
		},
		// Quorate never calls this for a volume. The error is a safeguard against a bug.
		remove: func(context.Context, task[topology.Volume]) error {
			return errors.New("an etcd volume is deleted only with its cluster")
		},
	})
}

type volumes struct{ env }

// findExisting searches for the volume again just before it is created. If a stale read missed it, creating another would put an
// empty volume next to the real one. The client token prevents that only while the commit stays the same.
func (v volumes) findExisting(ctx context.Context, t task[topology.Volume]) ([]string, error) {
	notDeleted := awsapi.Filter("status", "creating", "available", "in-use")
	filters := append(v.ownedByNameFilters(t.want), notDeleted)
	out, err := v.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: filters})
	if err != nil {
		return nil, err
	}
	return awsapi.MapToStrings(out.Volumes, func(found ec2types.Volume) *string { return found.VolumeId }), nil
}

func (v volumes) create(ctx context.Context, t task[topology.Volume]) (string, error) {
	want := t.want
	in := &ec2.CreateVolumeInput{
		AvailabilityZone:  &want.Zone,
		VolumeType:        ec2types.VolumeType(want.Type),
		Size:              aws.Int32(int32(want.SizeGiB)),
		Iops:              awsapi.Int32OrNil(want.IOPS),
		Throughput:        awsapi.Int32OrNil(want.Throughput),
		Encrypted:         &want.Encrypted,
		KmsKeyId:          awsapi.StringOrNil(want.KMSKey),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeVolume, want.Tags),
	}

	send := func(token string) (string, error) {
		in.ClientToken = &token
		out, err := v.clients.EC2.CreateVolume(ctx, in)
		if err != nil {
			return "", err
		}
		return aws.ToString(out.VolumeId), nil
	}
	return v.createWithToken(ctx, want.Ref(), in, send, v.checkLiveness)
}

// checkLiveness reports whether a volume is live, dead, or not listed by AWS. It is dead if it has failed, is deleted or being
// deleted, or was taken away from its etcd member. For a failed volume it also returns an error.
func (v volumes) checkLiveness(ctx context.Context, id string) (liveness, error) {
	out, err := v.clients.EC2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{id}})
	if err != nil {
		return resourceNotVisible, err
	}
	if len(out.Volumes) == 0 {
		return resourceNotVisible, nil
	}

	if topology.IsRetiredVolume(userTags(out.Volumes[0].Tags)) {
		return resourceDead, nil // the token returned the old volume that is being replaced
	}

	switch out.Volumes[0].State {
	case ec2types.VolumeStateError:
		return resourceDead, fmt.Errorf("AWS could not create volume %s; with encryption this usually means that its key cannot be used", id)
	case ec2types.VolumeStateDeleting, ec2types.VolumeStateDeleted:
		return resourceDead, nil
	default:
		return resourceLive, nil
	}
}

// withKeyHint adds a possible cause to the wait for a new volume that AWS does not show. EC2 reports no error for it.
func withKeyHint(wait condition.Condition, want topology.Resource) condition.Condition {
	if want.Ref().Kind != topology.KindVolume {
		return wait
	}
	return wait.Suffix("; EC2 can discard a volume whose KMS key this role may not use, also the account's default key")
}

// modifyVolume sets the volume's type, size, IOPS and throughput. It returns a wait error while AWS accepts no modification.
func (v volumes) modifyVolume(ctx context.Context, t task[topology.Volume]) error {
	if err := v.recordMountedSize(ctx, t); err != nil {
		return fmt.Errorf("record the size of the file system: %w", err)
	}

	_, err := v.clients.EC2.ModifyVolume(ctx, &ec2.ModifyVolumeInput{
		VolumeId:   &t.id,
		VolumeType: ec2types.VolumeType(t.want.Type),
		Size:       aws.Int32(int32(t.want.SizeGiB)),
		Iops:       awsapi.Int32OrNil(t.want.IOPS),
		Throughput: awsapi.Int32OrNil(t.want.Throughput),
	})
	if awscall.IsResourceBusy(err) {
		reason := condition.Of(condition.VolumeJustChanged, "hours", modificationPeriodHours)
		reason.Until = v.now().Add(modificationPeriodHours * time.Hour) // at the latest
		hasWrittenTags := t.change.HasPrefix("tags[")
		return &condition.WaitError{Reason: reason.Suffix(" (AWS says " + awscall.Code(err) + ")"), Idle: !hasWrittenTags}
	}
	return RequeueIfBusy(err, NotVisibleYet("the volume"))
}

// modificationPeriodHours is the rolling period in which AWS accepts four modifications of a volume (API reference, ModifyVolume).
const modificationPeriodHours = 24
