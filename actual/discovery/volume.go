package discovery

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeVolumes reads all volumes of the cluster, including root volumes and Kubernetes volumes. A narrower filter would miss
// an etcd volume whose role tag was removed, and the plan would then create a second one.
func observeVolumes(ctx context.Context, o *discovery) error {
	pages := ec2.NewDescribeVolumesPaginator(o.clients.EC2, &ec2.DescribeVolumesInput{
		Filters:    o.ownershipFilters(),
		MaxResults: page1000,
	})
	volumes, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeVolumesOutput) []ec2types.Volume { return p.Volumes })
	if err != nil {
		return fmt.Errorf("list the cluster's volumes: %w", err)
	}

	o.volumes = volumes
	return nil
}

// keptVolumeRemedy tells the user what to do about a volume that is left over.
const keptVolumeRemedy = "Quorate never deletes it, so delete it yourself once its data is not needed"

func volumeCandidate(volume ec2types.Volume) candidate {
	return candidate{
		kind:    topology.KindVolume,
		id:      aws.ToString(volume.VolumeId),
		tags:    ec2Tags(volume.Tags),
		created: aws.ToTime(volume.CreateTime),
	}
}

// convertVolumes adds the cluster's etcd volumes to the observed resources. It only reports those that have failed, or that
// Quorate has retired: taken out of use, but kept for their data.
func convertVolumes(o *discovery) {
	for _, described := range o.volumes {
		if described.State == ec2types.VolumeStateDeleting || described.State == ec2types.VolumeStateDeleted {
			continue
		}

		found := volumeCandidate(described)
		if topology.IsRetiredVolume(found.tags) {
			o.addRetiredVolume(found)
		}
		if _, isSpare := topology.ParseSpareVolume(found.tags); isSpare {
			o.addLeftover(found, "an empty volume for a restore of etcd; delete it yourself if no restore is in progress")
		}

		etcd, isEtcd := actual.ParseEtcdTag(found.tags)
		if !isEtcd {
			continue
		}
		if described.State == ec2types.VolumeStateError {
			o.addLeftover(found, "AWS reports that the volume has failed, and its data is lost")
			continue
		}

		ident, ok := o.identifyResource(found)
		if !ok {
			continue
		}

		volume := topology.Volume{
			Name:        ident.name,
			EtcdCluster: etcd.Cluster,
			Member:      etcd.Member,
			Members:     etcd.Members,
			Zone:        aws.ToString(described.AvailabilityZone),
			Type:        string(described.VolumeType),
			SizeGiB:     int(aws.ToInt32(described.Size)),
			Encrypted:   aws.ToBool(described.Encrypted),
			KMSKey:      aws.ToString(described.KmsKeyId),
			Tags:        found.tags,
			Ownership:   ident.owner,
		}
		volume.IOPS, volume.Throughput = provisionedPerformance(described.VolumeType, described.Iops, described.Throughput)
		o.addResource(found.id, volume)
	}
}

func (o *discovery) addRetiredVolume(found candidate) {
	date, _, _ := strings.Cut(found.tags[topology.TagRetiredReason], " ")
	at, _ := time.Parse(time.RFC3339, date) // zero if someone has edited the tag

	o.retired = append(o.retired, topology.RetiredVolume{
		ID:       found.id,
		Name:     found.tags[topology.TagRetiredFrom],
		Instance: found.tags[topology.TagRetiredInstance],
		At:       at,
	})
	o.addLeftover(found, "a retired etcd volume ("+found.tags[topology.TagRetiredReason]+"); "+keptVolumeRemedy)
}

// listSpareVolumes returns the empty volumes that restores have created for themselves.
func (o *discovery) listSpareVolumes() (spares []topology.SpareVolume) {
	for _, described := range o.volumes {
		spare, isSpare := topology.ParseSpareVolume(ec2Tags(described.Tags))
		if !isSpare || described.State == ec2types.VolumeStateDeleting || described.State == ec2types.VolumeStateDeleted {
			continue
		}

		spare.ID = aws.ToString(described.VolumeId)
		spare.IsAvailable = described.State == ec2types.VolumeStateAvailable
		spare.HasFailed = described.State == ec2types.VolumeStateError
		spares = append(spares, spare)
	}
	return spares
}

// AWS's defaults for gp3 volumes.
const (
	gp3IOPS       = 3000
	gp3Throughput = 125 // MiB/s
)

// provisionedPerformance returns the IOPS and throughput of a volume, or zero for each that its type cannot configure. AWS
// reports baseline values for those too.
func provisionedPerformance(volumeType ec2types.VolumeType, iops, throughput *int32) (setIOPS, setThroughput int) {
	switch volumeType {
	case ec2types.VolumeTypeGp3:
		return cmp.Or(int(aws.ToInt32(iops)), gp3IOPS), cmp.Or(int(aws.ToInt32(throughput)), gp3Throughput)
	case ec2types.VolumeTypeIo1, ec2types.VolumeTypeIo2:
		return int(aws.ToInt32(iops)), 0
	default:
		return 0, 0
	}
}

// volumeAttachments maps each attached etcd volume to the ID of its instance.
func (o *discovery) volumeAttachments() map[topology.Ref]string {
	instanceIDs := map[topology.Ref]string{}
	for _, volume := range o.volumes {
		if ref, known := o.refs[aws.ToString(volume.VolumeId)]; known && len(volume.Attachments) > 0 {
			instanceIDs[ref] = aws.ToString(volume.Attachments[0].InstanceId)
		}
	}
	return instanceIDs
}
