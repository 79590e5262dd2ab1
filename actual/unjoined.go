package actual

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// maxUnjoinedAge is how long after its creation a volume can count as never used. It is far less than the time for which AWS
// keeps the scaling activities that show it.
const maxUnjoinedAge = 24 * time.Hour

// listUnjoined returns [Host.Unjoined]. It asks only AWS, because the result matters when etcd does not answer.
//
// etcd-manager adds a member only after an instance has mounted its volume. In doubt a member has joined, so that no loss of
// quorum is hidden.
func (o Observer) listUnjoined(ctx context.Context, host Host, live Resources) []topology.Ref {
	var planned, added []topology.Ref
	for _, volume := range host.Volumes {
		switch {
		case live.isOnlyPlanned(volume):
			planned = append(planned, volume.Ref())
		case live.isAddedAndUnattached(volume, o.Now()):
			added = append(added, volume.Ref())
		}
	}

	if len(added) == 0 || o.mayHaveRunEtcd(ctx, host) {
		return planned
	}
	return slices.Concat(planned, added)
}

// isOnlyPlanned reports whether a member is only in the manifests. The other volumes still name a member whose volume was deleted.
func (r Resources) isOnlyPlanned(volume topology.Volume) bool {
	namesMember := func(other Volume) bool {
		tag, _ := ParseEtcdTag(other.Tags)
		return slices.Contains(tag.Members, volume.Member)
	}

	_, exists := r.Volumes[volume.Ref()]
	others := r.listVolumesOf(volume.EtcdCluster)
	return !exists && len(others) > 0 && !slices.ContainsFunc(others, namesMember)
}

// isAddedAndUnattached reports whether a volume is unattached, and was recently created for an etcd cluster that was running already.
func (r Resources) isAddedAndUnattached(volume topology.Volume, now time.Time) bool {
	found, exists := r.Volumes[volume.Ref()]
	if !exists || now.Sub(found.Created) > maxUnjoinedAge {
		return false
	}

	mayBeMounted := func(a Attachment) bool { return a.State != "attaching" }
	if slices.ContainsFunc(found.Attachments, mayBeMounted) {
		return false
	}

	isEarlier := func(a Attachment) bool { return a.Since.Before(found.Created) }
	wasRunning := func(other Volume) bool { return slices.ContainsFunc(other.Attachments, isEarlier) }
	return slices.ContainsFunc(r.listVolumesOf(volume.EtcdCluster), wasRunning)
}

// listVolumesOf returns the volumes of an etcd cluster, in no particular order.
func (r Resources) listVolumesOf(etcd string) (volumes []Volume) {
	for _, volume := range r.Volumes {
		if tag, _ := ParseEtcdTag(volume.Tags); tag.Cluster == etcd {
			volumes = append(volumes, volume)
		}
	}
	return volumes
}

// mayHaveRunEtcd reports whether the host's instance has been ready, or its group may have had an earlier one.
func (o Observer) mayHaveRunEtcd(ctx context.Context, host Host) bool {
	if host.Instance.HasReadyAfterTag {
		return true
	}

	launches, err := o.AWS.LastLaunch(ctx, host.Group.Name)
	if err != nil {
		return true // health must not depend on this request
	}

	earlier := launches.Total
	if host.Instance.ID != "" {
		earlier--
	}
	return earlier > 0 || !launches.IsTotalKnown
}
