package vitals

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// An EtcdSnapshot is an EBS snapshot of the volume of an etcd member.
type EtcdSnapshot struct {
	ID     string    `json:"id"`
	Etcd   string    `json:"etcd"`
	Member string    `json:"member"`
	Volume string    `json:"volume"`
	Time   time.Time `json:"time"`
	// SizeGiB is the size of the source volume.
	SizeGiB int `json:"sizeGiB"`
	// State is the EC2 snapshot state: pending, completed or error.
	State string `json:"state"`
}

// ReadEtcdSnapshots returns a cluster's etcd snapshots, newest first. It finds them by the tags copied from their volumes, so the
// volumes need not exist any more.
func ReadEtcdSnapshots(ctx context.Context, api ec2.DescribeSnapshotsAPIClient, cluster string) ([]EtcdSnapshot, error) {
	snapshots, err := awsapi.OwnSnapshots(ctx, api, awsapi.Filter("tag:"+topology.TagCluster, cluster))
	var found []EtcdSnapshot
	for _, s := range snapshots {
		for _, tag := range s.Tags {
			member, etcd, isEtcd := strings.Cut(strings.TrimSuffix(aws.ToString(tag.Value), "."+cluster), ".etcd-")
			if aws.ToString(tag.Key) == "Name" && isEtcd {
				found = append(found, EtcdSnapshot{
					ID: aws.ToString(s.SnapshotId), Etcd: etcd, Member: member, Volume: aws.ToString(s.VolumeId),
					Time: aws.ToTime(s.StartTime), SizeGiB: int(aws.ToInt32(s.VolumeSize)), State: string(s.State),
				})
			}
		}
	}
	slices.SortFunc(found, func(a, b EtcdSnapshot) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return found, err
}
