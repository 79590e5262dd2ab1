package resource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// retainedSnapshots is how many completed snapshots are kept for each etcd cluster.
const retainedSnapshots = 3

// Snapshots manages the EBS snapshots of etcd volumes that are taken before a control-plane instance is terminated. They are
// found by their tag quorate.dev/backup, which holds their start time, because CreateSnapshot accepts no client token.
type Snapshots struct {
	api     *ec2.Client
	cluster string
	now     func() time.Time
}

// Backups lists the snapshots of the given volumes, newest first. etcdByVolume maps volume IDs to etcd cluster names. Snapshots
// of other volumes, such as those that the cluster no longer has, are omitted.
func (b Snapshots) Backups(ctx context.Context, etcdByVolume map[string]string) (controlplane.Backups, error) {
	snapshots, err := awsapi.OwnSnapshots(ctx, b.api, awsapi.Filter("tag:"+topology.TagCluster, b.cluster), awsapi.Filter("tag-key", topology.TagBackup))
	if err != nil {
		return nil, fmt.Errorf("list snapshots of etcd: %w", err)
	}
	var found controlplane.Backups
	for _, s := range snapshots {
		startedAt, err := time.Parse(time.RFC3339, awsapi.TagValue(s.Tags, topology.TagBackup))
		if etcd := etcdByVolume[aws.ToString(s.VolumeId)]; etcd != "" && err == nil {
			found = append(found, controlplane.Backup{
				ID: aws.ToString(s.SnapshotId), Etcd: etcd, Started: startedAt, State: controlplane.BackupState(s.State), Progress: aws.ToString(s.Progress), Message: aws.ToString(s.StateMessage),
			})
		}
	}
	slices.SortFunc(found, func(a, b controlplane.Backup) int {
		return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID))
	})
	return found, nil
}

// BackUp starts a snapshot of an etcd member's volume. It does not wait for the snapshot to complete.
func (b Snapshots) BackUp(ctx context.Context, member controlplane.Member, volume controlplane.Volume) error {
	startedAt := b.now().UTC().Truncate(time.Second)
	tags := volume.Tags.With(topology.Tags{topology.TagBackup: startedAt.Format(time.RFC3339)})
	delete(tags, topology.TagRetired)
	_, err := b.api.CreateSnapshot(ctx, &ec2.CreateSnapshotInput{
		VolumeId:          aws.String(volume.ID),
		Description:       aws.String(fmt.Sprintf("etcd %s of cluster %s, taken of member %s before an instance was replaced", member.Etcd, b.cluster, member.Name)),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeSnapshot, tags),
	})
	if awsapi.Code(err) == "SnapshotCreationPerVolumeRateExceeded" {
		return condition.Wait(condition.Of(condition.WaitingForSnapshot, "what", member.Volume, "progress", "AWS allows the next one in a few seconds"))
	}
	return WaitIfBusy(err, BusyWith(member.Volume.String()))
}

// Prune deletes an etcd cluster's failed snapshots, and all completed ones except the newest [retainedSnapshots]. It skips
// snapshots that are pending or in use. backups must be sorted newest first.
func (b Snapshots) Prune(ctx context.Context, backups controlplane.Backups, etcd string) error {
	completed := 0
	for _, backup := range backups {
		if backup.Etcd != etcd || backup.State == controlplane.BackupPending {
			continue
		}
		if backup.State == controlplane.BackupCompleted {
			completed++
			if completed <= retainedSnapshots {
				continue
			}
		}
		_, err := b.api.DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: aws.String(backup.ID)})
		if awsapi.Code(err) == "InvalidSnapshot.InUse" {
			continue
		}
		if err := IgnoreNotFound(err, BusyWith("the snapshot")); err != nil {
			return fmt.Errorf("remove snapshot %s, of which there are newer ones: %w", backup.ID, err)
		}
	}
	return nil
}
