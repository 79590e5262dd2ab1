package resource

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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

// BackUp starts a snapshot of an etcd member's volume. It does not wait for the snapshot to complete.
func (s Snapshots) BackUp(ctx context.Context, etcd, member string, volume actual.Volume) error {
	startedAt := s.now().UTC().Truncate(time.Second)
	tags := volume.Tags.With(topology.Tags{topology.TagBackup: startedAt.Format(time.RFC3339)})
	delete(tags, topology.TagRetired)
	description := fmt.Sprintf("etcd %s of cluster %s, taken of member %s before an instance was replaced", etcd, s.cluster, member)

	_, err := s.api.CreateSnapshot(ctx, &ec2.CreateSnapshotInput{
		VolumeId:          aws.String(volume.ID),
		Description:       &description,
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeSnapshot, tags),
	})
	if awscall.Code(err) == "SnapshotCreationPerVolumeRateExceeded" {
		return condition.Wait(condition.Of(condition.WaitingForSnapshot,
			"what", "volume "+volume.ID,
			"progress", "AWS allows the next one in a few seconds",
		))
	}
	return RequeueIfBusy(err, BusyWith("volume "+volume.ID))
}

// Prune deletes an etcd cluster's failed snapshots, and all completed ones except the newest [retainedSnapshots]. It skips
// snapshots that are pending or in use. backups must be sorted newest first.
func (s Snapshots) Prune(ctx context.Context, backups actual.Snapshots, etcd string) error {
	completed := 0
	for _, backup := range backups {
		if backup.Etcd != etcd || backup.State == actual.SnapshotPending {
			continue
		}
		if backup.State == actual.SnapshotCompleted {
			completed++
			if completed <= retainedSnapshots {
				continue
			}
		}

		_, err := s.api.DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: aws.String(backup.ID)})
		if awscall.Code(err) == "InvalidSnapshot.InUse" {
			continue
		}
		if err := IgnoreNotFound(err, BusyWith("the snapshot")); err != nil {
			return fmt.Errorf("delete the old snapshot %s: %w", backup.ID, err)
		}
	}
	return nil
}
