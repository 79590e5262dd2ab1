package resource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// volumeDeleterAPI is the only interface in Quorate that can delete a volume.
type volumeDeleterAPI interface {
	ec2Tagger
	DescribeVolumes(context.Context, *ec2.DescribeVolumesInput, ...func(*ec2.Options)) (*ec2.DescribeVolumesOutput, error)
	DescribeSnapshots(context.Context, *ec2.DescribeSnapshotsInput, ...func(*ec2.Options)) (*ec2.DescribeSnapshotsOutput, error)
	CreateSnapshot(context.Context, *ec2.CreateSnapshotInput, ...func(*ec2.Options)) (*ec2.CreateSnapshotOutput, error)
	DeleteVolume(context.Context, *ec2.DeleteVolumeInput, ...func(*ec2.Options)) (*ec2.DeleteVolumeOutput, error)
}

// volumeDeleter deletes the etcd volumes of a cluster that is being deleted, and leaves a snapshot of each. It keeps its state
// in AWS, and advances one step per reconcile:
//
//  1. A detached volume is marked with a timestamp in [topology.TagRetired]. If the volume is wanted again, the mark is removed
//     before an instance may write to it.
//  2. A snapshot is taken with the same mark, which proves that it was taken after the volume was detached.
//  3. Once every volume of the cluster has a completed snapshot with its mark, the volume is deleted.
type volumeDeleter struct {
	api     volumeDeleterAPI
	cluster string
	now     func() time.Time
}

// A snapshotProof shows that all data on a volume is in a completed snapshot, or that it is a spare, which has no data. Only
// [volumeDeleter.collectProofs] and [Client.DeleteSpareVolume] create one, and no volume is deleted without one.
type snapshotProof struct {
	volume, snapshot string
	isSpare          bool
}

// advanceDeletion performs the next step for one volume. It returns nil once the volume is deleted, and a wait error until then.
func (d volumeDeleter) advanceDeletion(ctx context.Context, have topology.Volume, ids topology.Bindings) error {
	id, err := RequireID(ids, have.Ref())
	if err != nil {
		return err
	}

	volumes, err := d.describeVolumes(ctx, volumeIDs(ids))
	if err != nil {
		return fmt.Errorf("read the state of the etcd volumes: %w", err)
	}
	volume, exists := volumes[id]
	if !exists {
		return nil
	}

	if err := d.unmarkIfAttached(ctx, volume); err != nil {
		return fmt.Errorf("invalidate the snapshots of a volume that is attached again: %w", err)
	}
	if err := checkDetached(volume); err != nil {
		return err
	}
	if retiredMark(volume.Tags) == "" {
		return d.markDetached(ctx, id)
	}

	proofs, err := d.collectProofs(ctx, volumes)
	if err != nil {
		return err
	}
	if _, hasProof := proofs[id]; !hasProof {
		return d.ensureSnapshot(ctx, have, volume)
	}

	// No volume is deleted until all of the cluster's volumes have a snapshot.
	for other := range volumes {
		if _, hasProof := proofs[other]; !hasProof {
			return condition.Wait(condition.Of(condition.WaitingForSnapshot,
				"what", "the other volumes",
				"progress", "its own is "+proofs[id].snapshot,
			))
		}
	}
	return d.deleteVolume(ctx, proofs[id])
}

// volumeIDs returns the IDs of all observed volumes of the cluster.
func volumeIDs(ids topology.Bindings) []string {
	var all []string
	for _, ref := range slices.SortedFunc(maps.Keys(ids), topology.CompareRefs) {
		if ref.Kind == topology.KindVolume {
			all = append(all, ids[ref])
		}
	}
	return all
}

// describeVolumes returns the current state of the volumes, by ID. It omits those that are deleted or being deleted.
func (d volumeDeleter) describeVolumes(ctx context.Context, ids []string) (map[string]ec2types.Volume, error) {
	out, err := d.api.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: []ec2types.Filter{awsapi.Filter("volume-id", ids...)}})
	if err != nil {
		return nil, err
	}

	existing := map[string]ec2types.Volume{}
	for _, v := range out.Volumes {
		if v.State != ec2types.VolumeStateDeleting && v.State != ec2types.VolumeStateDeleted {
			existing[aws.ToString(v.VolumeId)] = v
		}
	}
	return existing, nil
}

// checkDetached returns a wait error unless the volume has no attachments and is available.
func checkDetached(v ec2types.Volume) error {
	if len(v.Attachments) > 0 {
		return condition.Wait(usedBy("instance " + aws.ToString(v.Attachments[0].InstanceId)))
	}
	if v.State != ec2types.VolumeStateAvailable {
		return condition.Wait(BusyWith("the volume, which is " + string(v.State)))
	}
	return nil
}

// retiredMark returns the mark in the tags of a volume or snapshot: the time at which the volume was seen detached, or "".
func retiredMark(tags []ec2types.Tag) string { return awsapi.TagValue(tags, topology.TagRetired) }

// markDetached tags the volume with the current time. On success it returns a wait error, so the next reconcile takes the
// snapshot.
func (d volumeDeleter) markDetached(ctx context.Context, id string) error {
	mark := topology.Tags{topology.TagRetired: d.now().UTC().Format(time.RFC3339Nano)}
	if err := setEC2Tags(ctx, d.api, id, tagChange{set: mark}); err != nil {
		return fmt.Errorf("record that the volume is detached: %w", err)
	}
	return condition.Wait(condition.Of(condition.LeftToNext, "why", "it is now detached, and a snapshot is taken next"))
}

// unmarkIfAttached removes the mark from a volume that has been attached again. This invalidates its earlier snapshots.
func (d volumeDeleter) unmarkIfAttached(ctx context.Context, v ec2types.Volume) error {
	if len(v.Attachments) == 0 || retiredMark(v.Tags) == "" {
		return nil
	}
	return setEC2Tags(ctx, d.api, aws.ToString(v.VolumeId), tagChange{drop: []string{topology.TagRetired}})
}

// collectProofs returns a proof, by volume ID, for each volume that is detached and has a completed snapshot with the same mark.
// volumes must have been read just before.
func (d volumeDeleter) collectProofs(ctx context.Context, volumes map[string]ec2types.Volume) (map[string]snapshotProof, error) {
	snapshots, err := d.listMarkedSnapshots(ctx, slices.Sorted(maps.Keys(volumes)))
	if err != nil {
		return nil, err
	}

	proofs := map[string]snapshotProof{}
	for _, snapshot := range snapshots {
		id := aws.ToString(snapshot.VolumeId)
		mark := retiredMark(volumes[id].Tags)
		hasSameMark := mark != "" && retiredMark(snapshot.Tags) == mark
		isDetached := checkDetached(volumes[id]) == nil
		if snapshot.State == ec2types.SnapshotStateCompleted && hasSameMark && isDetached {
			proofs[id] = snapshotProof{volume: id, snapshot: aws.ToString(snapshot.SnapshotId)}
		}
	}
	return proofs, nil
}

func (d volumeDeleter) listMarkedSnapshots(ctx context.Context, volumes []string) ([]ec2types.Snapshot, error) {
	snapshots, err := awsapi.OwnSnapshots(ctx, d.api, awsapi.Filter("volume-id", volumes...), awsapi.Filter("tag-key", topology.TagRetired))
	if err != nil {
		return nil, fmt.Errorf("list the final snapshots of the etcd volumes: %w", err)
	}
	return snapshots, nil
}

// ensureSnapshot starts a snapshot with the volume's mark unless one exists, and returns a wait error with its progress. It
// fails if the snapshot failed. CreateSnapshot accepts no client token, so after a lost response the snapshot is found by its
// mark.
func (d volumeDeleter) ensureSnapshot(ctx context.Context, have topology.Volume, volume ec2types.Volume) error {
	id := aws.ToString(volume.VolumeId)
	found, err := d.listMarkedSnapshots(ctx, []string{id})
	if err != nil {
		return err
	}

	for _, snapshot := range found {
		if retiredMark(snapshot.Tags) != retiredMark(volume.Tags) {
			continue
		}
		if snapshot.State == ec2types.SnapshotStateError {
			return fmt.Errorf("AWS could not take snapshot %s of %s (%s); remove that snapshot, and another one is taken",
				aws.ToString(snapshot.SnapshotId), id, aws.ToString(snapshot.StateMessage))
		}
		return condition.Wait(condition.Of(condition.WaitingForSnapshot,
			"what", "the volume",
			"progress", aws.ToString(snapshot.Progress)+" of "+aws.ToString(snapshot.SnapshotId),
		))
	}

	out, err := d.api.CreateSnapshot(ctx, &ec2.CreateSnapshotInput{
		VolumeId:    aws.String(id),
		Description: aws.String(fmt.Sprintf("etcd volume %s (%s), kept when cluster %s was deleted", have.Name, id, d.cluster)),
		// The volume's tags include the mark, and identify the etcd member.
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeSnapshot, userTags(volume.Tags)),
	})
	if err != nil {
		return RequeueIfBusy(err, BusyWith("the volume"))
	}
	return condition.Wait(condition.Of(condition.WaitingForSnapshot, "what", "the volume", "progress", aws.ToString(out.SnapshotId)))
}

// userTags converts EC2 tags to a map, without the keys that AWS reserves.
func userTags(tags []ec2types.Tag) topology.Tags {
	kept := topology.Tags{}
	for _, t := range tags {
		if key := aws.ToString(t.Key); !strings.HasPrefix(key, topology.TagAWSReserved) {
			kept[key] = aws.ToString(t.Value)
		}
	}
	return kept
}

func (d volumeDeleter) deleteVolume(ctx context.Context, proof snapshotProof) error {
	if proof.volume == "" || (proof.snapshot == "" && !proof.isSpare) {
		return errors.New("an etcd volume is not removed without a completed snapshot of it")
	}

	_, err := d.api.DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: aws.String(proof.volume)})
	return IgnoreNotFound(err, BusyWith("the volume"))
}

// DeleteVolume performs the next step of deleting an etcd volume during cluster deletion: it tags the detached volume, snapshots
// it, or deletes it once all volumes have a completed snapshot. It returns a wait error until the volume is deleted.
func (c *Client) DeleteVolume(ctx context.Context, have topology.Volume) error {
	deleter := volumeDeleter{api: c.clients.EC2, cluster: c.cluster, now: c.now}
	return deleter.advanceDeletion(ctx, have, c.IDs())
}

// DeleteSpareVolume deletes a [topology.SpareVolume], which is empty and needs no snapshot. It leaves any other volume alone.
func (c *Client) DeleteSpareVolume(ctx context.Context, id string) error {
	deleter := volumeDeleter{api: c.clients.EC2, cluster: c.cluster, now: c.now}
	found, err := deleter.describeVolumes(ctx, []string{id})
	if err != nil {
		return fmt.Errorf("check that no member has it: %w", err)
	}
	if _, isSpare := topology.ParseSpareVolume(userTags(found[id].Tags)); !isSpare {
		return nil
	}
	return deleter.deleteVolume(ctx, snapshotProof{volume: id, isSpare: true})
}
