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
	// SizeGiB is that of the volume.
	SizeGiB int `json:"sizeGiB"`
	// State is EC2's: pending, completed or error.
	State string `json:"state"`
}

// EtcdSnapshots finds a cluster's snapshots by the tags that they have from their volumes, which need not exist any more.
// The newest comes first.
func EtcdSnapshots(ctx context.Context, api ec2.DescribeSnapshotsAPIClient, cluster string) ([]EtcdSnapshot, error) {
	snapshots, err := awsapi.OwnSnapshots(ctx, api, awsapi.Filter("tag:"+topology.TagCluster, cluster))
	var found []EtcdSnapshot
	for _, s := range snapshots {
		for _, tag := range s.Tags {
			member, etcd, isEtcd := strings.Cut(strings.TrimSuffix(aws.ToString(tag.Value), "."+cluster), ".etcd-")
			if aws.ToString(tag.Key) == "Name" && isEtcd {
				found = append(found, EtcdSnapshot{aws.ToString(s.SnapshotId), etcd, member, aws.ToString(s.VolumeId), aws.ToTime(s.StartTime), int(aws.ToInt32(s.VolumeSize)), string(s.State)})
			}
		}
	}
	slices.SortFunc(found, func(a, b EtcdSnapshot) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return found, err
}
