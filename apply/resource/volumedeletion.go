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

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// volumeDeleterAPI is the only interface of the product that can remove a volume.
type volumeDeleterAPI interface {
	ec2Tagger
	DescribeVolumes(context.Context, *ec2.DescribeVolumesInput, ...func(*ec2.Options)) (*ec2.DescribeVolumesOutput, error)
	DescribeSnapshots(context.Context, *ec2.DescribeSnapshotsInput, ...func(*ec2.Options)) (*ec2.DescribeSnapshotsOutput, error)
	CreateSnapshot(context.Context, *ec2.CreateSnapshotInput, ...func(*ec2.Options)) (*ec2.CreateSnapshotOutput, error)
	DeleteVolume(context.Context, *ec2.DeleteVolumeInput, ...func(*ec2.Options)) (*ec2.DeleteVolumeOutput, error)
}

// volumeDeleter removes etcd volumes of a cluster that ends, and leaves a snapshot of each. It
// goes by what AWS has, one step in a reconcile:
//
//  1. A volume seen attached to nothing gets a mark, [topology.TagRetired]. A wanted
//     volume loses that mark before an instance may write to it again.
//  2. A snapshot with the same mark is taken of it; so it was taken after.
//  3. When every volume that the cluster has is in a completed snapshot of its mark, the
//     volume is removed.
type volumeDeleter struct {
	api     volumeDeleterAPI
	cluster string
	now     func() time.Time
}

// A proof says that all that is on a volume is in a completed snapshot. Only
// [volumeDeleter.prove] makes one, and nothing is removed without.
type proof struct{ volume, snapshot string }

func (r volumeDeleter) delete(ctx context.Context, have topology.Volume, ids topology.Bindings) error {
	id, err := RequireID(ids, have.Ref())
	if err != nil {
		return err
	}
	volumes, err := r.volumes(ctx, volumeIDs(ids))
	if err != nil {
		return err
	}
	mine, exists := volumes[id]
	if !exists {
		return nil
	}
	if err := r.unmark(ctx, mine); err != nil {
		return err
	}
	if err := detached(mine); err != nil {
		return err
	}
	if markOf(mine.Tags) == "" {
		return r.mark(ctx, id)
	}
	proofs, err := r.prove(ctx, volumes)
	if err != nil {
		return err
	}
	if _, proved := proofs[id]; !proved {
		return r.snapshot(ctx, have, mine)
	}
	for other := range volumes {
		if _, proved := proofs[other]; !proved {
			return condition.Wait(condition.Of(condition.WaitingForSnapshot, "what", "the other volumes", "progress", "its own is "+proofs[id].snapshot))
		}
	}
	return r.remove(ctx, proofs[id])
}

// volumeIDs are all volumes of the cluster that were seen.
func volumeIDs(ids topology.Bindings) []string {
	var all []string
	for _, ref := range slices.SortedFunc(maps.Keys(ids), topology.CompareRefs) {
		if ref.Kind == topology.KindVolume {
			all = append(all, ids[ref])
		}
	}
	return all
}

// volumes reads them anew, without those that are gone already.
func (r volumeDeleter) volumes(ctx context.Context, ids []string) (map[string]ec2types.Volume, error) {
	out, err := r.api.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: []ec2types.Filter{{Name: aws.String("volume-id"), Values: ids}}})
	if err != nil {
		return nil, err
	}
	there := map[string]ec2types.Volume{}
	for _, v := range out.Volumes {
		if v.State != ec2types.VolumeStateDeleting && v.State != ec2types.VolumeStateDeleted {
			there[aws.ToString(v.VolumeId)] = v
		}
	}
	return there, nil
}

func detached(v ec2types.Volume) error {
	for _, a := range v.Attachments {
		return condition.Wait(condition.Of(condition.VolumeAttached, "instance", aws.ToString(a.InstanceId)))
	}
	if v.State != ec2types.VolumeStateAvailable {
		return condition.Wait(BusyWith("the volume, which is " + string(v.State)))
	}
	return nil
}

func markOf(tags []ec2types.Tag) string { return awsapi.TagOf(tags, topology.TagRetired) }

func (r volumeDeleter) mark(ctx context.Context, id string) error {
	err := setTags(ctx, r.api, id, tagChange{set: topology.Tags{topology.TagRetired: r.now().UTC().Format(time.RFC3339Nano)}})
	if err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.LeftToNext, "why", "it is now detached, and a snapshot is taken next"))
}

// unmark makes worthless what was taken of a volume that was attached meanwhile.
func (r volumeDeleter) unmark(ctx context.Context, v ec2types.Volume) error {
	if len(v.Attachments) == 0 || markOf(v.Tags) == "" {
		return nil
	}
	return setTags(ctx, r.api, aws.ToString(v.VolumeId), tagChange{drop: []string{topology.TagRetired}})
}

// prove asks AWS which of the volumes, all read a moment ago, are safe in a snapshot.
func (r volumeDeleter) prove(ctx context.Context, volumes map[string]ec2types.Volume) (map[string]proof, error) {
	proofs := map[string]proof{}
	snapshots, err := r.snapshots(ctx, slices.Sorted(maps.Keys(volumes)))
	for _, s := range snapshots {
		v := volumes[aws.ToString(s.VolumeId)]
		if s.State == ec2types.SnapshotStateCompleted && markOf(v.Tags) != "" && markOf(s.Tags) == markOf(v.Tags) && detached(v) == nil {
			proofs[*s.VolumeId] = proof{*s.VolumeId, aws.ToString(s.SnapshotId)}
		}
	}
	return proofs, err
}

func (r volumeDeleter) snapshots(ctx context.Context, volumes []string) ([]ec2types.Snapshot, error) {
	return awsapi.OwnSnapshots(ctx, r.api, awsapi.Filter("volume-id", volumes...), awsapi.Filter("tag-key", topology.TagRetired))
}

// snapshot checks the volume's snapshot of its mark, or takes one: CreateSnapshot knows
// no token, so what a lost answer made is found by its tag.
func (r volumeDeleter) snapshot(ctx context.Context, have topology.Volume, v ec2types.Volume) error {
	id := aws.ToString(v.VolumeId)
	found, err := r.snapshots(ctx, []string{id})
	if err != nil {
		return err
	}
	for _, s := range found {
		if markOf(s.Tags) != markOf(v.Tags) {
			continue
		}
		if s.State == ec2types.SnapshotStateError {
			return fmt.Errorf("AWS could not take snapshot %s of %s (%s); remove that snapshot, and another one is taken", aws.ToString(s.SnapshotId), id, aws.ToString(s.StateMessage))
		}
		return condition.Wait(condition.Of(condition.WaitingForSnapshot, "what", "it", "progress", aws.ToString(s.Progress)+" of "+aws.ToString(s.SnapshotId)))
	}
	out, err := r.api.CreateSnapshot(ctx, &ec2.CreateSnapshotInput{
		VolumeId:          aws.String(id),
		Description:       aws.String(fmt.Sprintf("etcd volume %s (%s), kept when cluster %s was deleted", have.Name, id, r.cluster)),
		TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeSnapshot, userTags(v.Tags)),
	})
	if err != nil {
		return WaitIfBusy(err, BusyWith("the volume"))
	}
	return condition.Wait(condition.Of(condition.WaitingForSnapshot, "what", "it", "progress", aws.ToString(out.SnapshotId)))
}

// userTags leaves out the tags that AWS reserves. A snapshot gets those of its volume, which say which member it was.
func userTags(tags []ec2types.Tag) topology.Tags {
	kept := topology.Tags{}
	for _, t := range tags {
		if key := aws.ToString(t.Key); !strings.HasPrefix(key, topology.TagAWSReserved) {
			kept[key] = aws.ToString(t.Value)
		}
	}
	return kept
}

func (r volumeDeleter) remove(ctx context.Context, p proof) error {
	if p.volume == "" || p.snapshot == "" {
		return errors.New("an etcd volume is not removed without a completed snapshot of it")
	}
	_, err := r.api.DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: aws.String(p.volume)})
	return IgnoreNotFound(err, BusyWith("the volume"))
}

// DeleteVolume takes an etcd volume of a cluster that is being deleted one step further; see [volumeDeleter].
func (c *Client) DeleteVolume(ctx context.Context, have topology.Volume) error {
	return volumeDeleter{c.clients.EC2, c.cluster, c.now}.delete(ctx, have, c.IDs())
}
