package actual

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeVolumes reads all volumes of the cluster, including root volumes and Kubernetes volumes. A narrower filter would miss
// an etcd volume whose role tag was removed, and the plan would then create a second one.
func observeVolumes(ctx context.Context, o *discovery) (err error) {
	pages := ec2.NewDescribeVolumesPaginator(o.clients.EC2, &ec2.DescribeVolumesInput{Filters: o.ownershipFilters(), MaxResults: page1000})
	o.volumes, err = awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeVolumesOutput) []ec2types.Volume { return p.Volumes })
	return err
}

// convertVolumes adds the cluster's etcd volumes to the observed resources. It only reports those that have failed, or that
// Quorate has retired: taken out of use, but kept for their data.
func convertVolumes(o *discovery) {
	for _, described := range o.volumes {
		id := aws.ToString(described.VolumeId)
		tags := ec2Tags(described.Tags)
		etcd, member, members, isEtcd := parseEtcdTag(tags)
		if described.State == ec2types.VolumeStateDeleting || described.State == ec2types.VolumeStateDeleted {
			continue
		}

		found := candidate{topology.KindVolume, id, tags, aws.ToTime(described.CreateTime)}
		if topology.IsRetiredVolume(tags) {
			o.retired = append(o.retired, topology.RetiredVolume{
				ID:       id,
				Name:     tags[topology.TagRetiredFrom],
				Instance: tags[topology.TagRetiredInstance],
			})
			o.addLeftover(found,
				"a retired etcd volume ("+tags[topology.TagRetiredReason]+"); it is never removed: delete it when its data is not needed")
		}
		if !isEtcd {
			continue
		}
		if described.State == ec2types.VolumeStateError {
			o.addLeftover(found, "AWS says that the volume failed, and what was on it is lost")
			continue
		}

		ident, ok := o.identifyResource(found)
		if !ok {
			continue
		}

		volume := topology.Volume{
			Name:        ident.name,
			EtcdCluster: etcd,
			Member:      member,
			Members:     members,
			Zone:        aws.ToString(described.AvailabilityZone),
			Type:        string(described.VolumeType),
			SizeGiB:     int(aws.ToInt32(described.Size)),
			Encrypted:   aws.ToBool(described.Encrypted),
			KMSKey:      aws.ToString(described.KmsKeyId),
			Tags:        tags,
			Ownership:   ident.owner,
		}
		volume.IOPS, volume.Throughput = provisionedPerformance(described.VolumeType, described.Iops, described.Throughput)
		o.addResource(id, volume)
	}
}

// parseEtcdTag parses the tag k8s.io/etcd/CLUSTER=MEMBER/MEMBER,MEMBER,… of an etcd volume. ok is false if there is no such
// tag.
func parseEtcdTag(tags topology.Tags) (etcd, member string, members []string, ok bool) {
	for key, value := range tags {
		if name, found := strings.CutPrefix(key, topology.TagEtcdPrefix); found {
			member, list, _ := strings.Cut(value, "/")
			return name, member, slices.Sorted(strings.SplitSeq(list, ",")), true
		}
	}
	return "", "", nil, false
}

// AWS's defaults for gp3 volumes.
const (
	gp3IOPS       = 3000
	gp3Throughput = 125 // MiB/s
)

// provisionedPerformance returns the IOPS and throughput of a volume, or zero for each that its type cannot configure. AWS
// reports baseline values for those too.
func provisionedPerformance(t ec2types.VolumeType, iops, throughput *int32) (setIOPS, setThroughput int) {
	switch t {
	case ec2types.VolumeTypeGp3:
		return cmp.Or(int(aws.ToInt32(iops)), gp3IOPS), cmp.Or(int(aws.ToInt32(throughput)), gp3Throughput)
	case ec2types.VolumeTypeIo1, ec2types.VolumeTypeIo2:
		return int(aws.ToInt32(iops)), 0
	case ec2types.VolumeTypeStandard, ec2types.VolumeTypeGp2, ec2types.VolumeTypeSc1, ec2types.VolumeTypeSt1: // neither can be set
	}
	return 0, 0
}

// volumeAttachments maps each attached etcd volume to the ID of its instance.
func (o *discovery) volumeAttachments() map[topology.Ref]string {
	instanceIDs := map[topology.Ref]string{}
	for _, v := range o.volumes {
		if ref, known := o.refs[aws.ToString(v.VolumeId)]; known && len(v.Attachments) > 0 {
			instanceIDs[ref] = aws.ToString(v.Attachments[0].InstanceId)
		}
	}
	return instanceIDs
}
