package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// Snapshots finds the cluster's etcd snapshots by the tags that were copied from their volumes, which need not exist any more.
func (r AWSReader) Snapshots(ctx context.Context) (actual.Snapshots, error) {
	listed, err := awsapi.OwnSnapshots(ctx, r.Clients.EC2, awsapi.Filter("tag:"+topology.TagCluster, r.Cluster))
	if err != nil {
		return nil, fmt.Errorf("list the etcd snapshots of %s: %w", r.Cluster, err)
	}

	var found actual.Snapshots
	for _, snapshot := range listed {
		// kops names a volume MEMBER.etcd-ETCD.CLUSTER.
		name := strings.TrimSuffix(awsapi.TagValue(snapshot.Tags, "Name"), "."+r.Cluster)
		member, etcd, isEtcd := strings.Cut(name, ".etcd-")

		// Only the snapshots that Quorate has taken have a time in this tag. For all others, taggedAt is zero.
		taggedAt, _ := time.Parse(time.RFC3339, awsapi.TagValue(snapshot.Tags, topology.TagBackup))
		if !isEtcd && taggedAt.IsZero() {
			continue
		}

		found = append(found, actual.Snapshot{
			ID:        aws.ToString(snapshot.SnapshotId),
			Etcd:      etcd,
			Member:    member,
			Volume:    aws.ToString(snapshot.VolumeId),
			Time:      cmp.Or(taggedAt, aws.ToTime(snapshot.StartTime)),
			SizeGiB:   int(aws.ToInt32(snapshot.VolumeSize)),
			State:     actual.SnapshotState(snapshot.State),
			IsRoutine: !taggedAt.IsZero(),
			Progress:  aws.ToString(snapshot.Progress),
			Message:   aws.ToString(snapshot.StateMessage),
		})
	}

	slices.SortFunc(found, func(a, b actual.Snapshot) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return found, nil
}
