package actual

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A Snapshot is an EBS snapshot of the volume of an etcd member.
type Snapshot struct {
	ID     string    `json:"id"`
	Etcd   string    `json:"etcd"`
	Member string    `json:"member"`
	Volume string    `json:"volume"`
	Time   time.Time `json:"time"`
	// SizeGiB is the size of the source volume.
	SizeGiB int           `json:"sizeGiB"`
	State   SnapshotState `json:"state"`
	// IsRoutine is set if Quorate took it before terminating an instance. Only those are pruned.
	IsRoutine bool `json:"-"`
	// Progress and Message are as reported by EC2.
	Progress, Message string `json:"-"`
}

// A SnapshotState is the EC2 state of a snapshot.
type SnapshotState string

// The EC2 snapshot states.
const (
	SnapshotPending   SnapshotState = "pending"
	SnapshotCompleted SnapshotState = "completed"
	SnapshotFailed    SnapshotState = "error"
)

// Snapshots is a list of snapshots, newest first.
type Snapshots []Snapshot

// Routine returns the snapshots that Quorate has taken of the given volumes. etcdByVolume maps their IDs to etcd clusters.
func (all Snapshots) Routine(etcdByVolume map[string]string) (found Snapshots) {
	for _, snapshot := range all {
		snapshot.Etcd = etcdByVolume[snapshot.Volume]
		if snapshot.IsRoutine && snapshot.Etcd != "" {
			found = append(found, snapshot)
		}
	}
	return found
}

// Snapshots finds the cluster's etcd snapshots by the tags that were copied from their volumes, which need not exist any more.
func (r AWSReader) Snapshots(ctx context.Context) (Snapshots, error) {
	listed, err := awsapi.OwnSnapshots(ctx, r.Clients.EC2, awsapi.Filter("tag:"+topology.TagCluster, r.Cluster))
	if err != nil {
		return nil, fmt.Errorf("list the etcd snapshots of %s: %w", r.Cluster, err)
	}

	var found Snapshots
	for _, snapshot := range listed {
		// kops names a volume MEMBER.etcd-ETCD.CLUSTER.
		name := strings.TrimSuffix(awsapi.TagValue(snapshot.Tags, "Name"), "."+r.Cluster)
		member, etcd, isEtcd := strings.Cut(name, ".etcd-")

		// Only the snapshots that Quorate has taken have a time in this tag. For all others, taggedAt is zero.
		taggedAt, _ := time.Parse(time.RFC3339, awsapi.TagValue(snapshot.Tags, topology.TagBackup))
		if !isEtcd && taggedAt.IsZero() {
			continue
		}

		found = append(found, Snapshot{
			ID:        aws.ToString(snapshot.SnapshotId),
			Etcd:      etcd,
			Member:    member,
			Volume:    aws.ToString(snapshot.VolumeId),
			Time:      cmp.Or(taggedAt, aws.ToTime(snapshot.StartTime)),
			SizeGiB:   int(aws.ToInt32(snapshot.VolumeSize)),
			State:     SnapshotState(snapshot.State),
			IsRoutine: !taggedAt.IsZero(),
			Progress:  aws.ToString(snapshot.Progress),
			Message:   aws.ToString(snapshot.StateMessage),
		})
	}

	slices.SortFunc(found, func(a, b Snapshot) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return found, nil
}
