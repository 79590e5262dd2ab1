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

// backupsKept is how many completed snapshots of each etcd cluster stay.
const backupsKept = 3

// Snapshots are those of etcd volumes, taken before an instance of the control plane goes. They know each
// other by their tag, for CreateSnapshot takes no token.
type Snapshots struct {
	api     *ec2.Client
	cluster string
	now     func() time.Time
}

// Backups finds the snapshots of volumes, the newest first. The volumes are given by id, each with its etcd cluster: one of
// a volume that the cluster has no longer is none.
func (b Snapshots) Backups(ctx context.Context, etcds map[string]string) (controlplane.Backups, error) {
	snapshots, err := awsapi.OwnSnapshots(ctx, b.api, awsapi.Filter("tag:"+topology.TagCluster, b.cluster), awsapi.Filter("tag-key", topology.TagBackup))
	if err != nil {
		return nil, fmt.Errorf("list snapshots of etcd: %w", err)
	}
	var found controlplane.Backups
	for _, s := range snapshots {
		begun, err := time.Parse(time.RFC3339, awsapi.TagOf(s.Tags, topology.TagBackup))
		if etcd := etcds[aws.ToString(s.VolumeId)]; etcd != "" && err == nil {
			found = append(found, controlplane.Backup{
				ID: aws.ToString(s.SnapshotId), Etcd: etcd, Begun: begun, State: controlplane.BackupState(s.State), Progress: aws.ToString(s.Progress), Message: aws.ToString(s.StateMessage),
			})
		}
	}
	slices.SortFunc(found, func(a, b controlplane.Backup) int { return cmp.Or(b.Begun.Compare(a.Begun), cmp.Compare(a.ID, b.ID)) })
	return found, nil
}

// BackUp begins a snapshot of the volume of a member.
func (b Snapshots) BackUp(ctx context.Context, of controlplane.Member, volume controlplane.Volume) error {
	begun := b.now().UTC().Truncate(time.Second)
	tags := volume.Tags.With(topology.Tags{topology.TagBackup: begun.Format(time.RFC3339)})
	delete(tags, topology.TagRetired)
	_, err := b.api.CreateSnapshot(ctx, &ec2.CreateSnapshotInput{
		VolumeId:          aws.String(volume.ID),
		Description:       aws.String(fmt.Sprintf("etcd %s of cluster %s, taken of member %s before an instance was replaced", of.Etcd, b.cluster, of.Name)),
		TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeSnapshot, tags),
	})
	if awsapi.Code(err) == "SnapshotCreationPerVolumeRateExceeded" {
		return condition.Wait(condition.Of(condition.SnapshotTooSoon, "volume", of.Volume))
	}
	return WaitIfBusy(err, BusyWith(of.Volume.String()))
}

// Prune removes all but the newest completed snapshots of an etcd cluster, and failed ones. Those that
// are in use stay.
func (b Snapshots) Prune(ctx context.Context, found controlplane.Backups, etcd string) error {
	kept := 0
	for _, old := range found {
		if old.Etcd != etcd || old.State == controlplane.BackupPending {
			continue
		}
		if old.State == controlplane.BackupCompleted {
			if kept++; kept <= backupsKept {
				continue
			}
		}
		_, err := b.api.DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: aws.String(old.ID)})
		if awsapi.Code(err) == "InvalidSnapshot.InUse" {
			continue
		}
		if err := IgnoreNotFound(err, BusyWith("the snapshot")); err != nil {
			return fmt.Errorf("remove snapshot %s, of which there are newer ones: %w", old.ID, err)
		}
	}
	return nil
}
