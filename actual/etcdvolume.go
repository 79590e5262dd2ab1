package actual

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// An EtcdVolume is an etcd volume, with its attachment.
type EtcdVolume struct {
	Ref topology.Ref
	ID  string
	// AttachedTo is the instance that it is attached to, or empty.
	AttachedTo string
	// InstanceState is EC2's state of that instance; empty if it is unknown.
	InstanceState string
	// ShutdownBegan is when the shutdown of that instance began; zero if AWS does not report it.
	ShutdownBegan time.Time
	// InstanceTerminating is set if the group is terminating that instance, the volume's holder. That takes as long as its
	// connection draining and lifecycle hooks need.
	InstanceTerminating bool
	// Attachment is EC2's state of the attachment: attaching, attached, detaching, busy.
	Attachment string
	// AttachedAt is when the volume was attached.
	AttachedAt time.Time
}

// StateNotListed is the state of an instance that EC2 does not list.
const StateNotListed = "not shown by AWS"

const (
	// VolumeMoveLimit is how long an etcd volume may take to move from a dead instance to its replacement. AWS normally
	// detaches it within seconds, and at worst in a minute or two.
	VolumeMoveLimit = 5 * time.Minute
	// terminatedVisibleFor is how long EC2 keeps listing a terminated instance, according to the EC2 user guide.
	terminatedVisibleFor = time.Hour
)

// CanDetach reports whether the volume may be detached without force: its holder has stopped, or is stopping.
func (v EtcdVolume) CanDetach(now time.Time) bool {
	isStopping := v.InstanceState == "shutting-down" || v.InstanceState == "stopping"
	return v.CanForceDetach(now) || isStopping
}

// CanForceDetach reports whether the volume may be detached by force: its holder is certain not to run. If EC2 does not list that
// instance, the attachment must be more than an hour old: a newer instance may just not be listed yet.
func (v EtcdVolume) CanForceDetach(now time.Time) bool {
	switch v.InstanceState {
	case "terminated", "stopped":
		return true
	case StateNotListed:
		return !v.AttachedAt.IsZero() && now.Sub(v.AttachedAt) > terminatedVisibleFor
	}
	return false
}

// describeVolume describes an etcd volume of the group, and the instance that it is attached to.
func (r Resources) describeVolume(ref topology.Ref, group Group) EtcdVolume {
	volume := EtcdVolume{Ref: ref, ID: r.Volumes[ref].ID}
	for _, attachment := range r.Volumes[ref].Attachments {
		volume.AttachedTo = attachment.Instance
		volume.Attachment = attachment.State
		volume.AttachedAt = attachment.Since
	}
	volume.InstanceTerminating = slices.ContainsFunc(group.Instances, func(instance GroupInstance) bool {
		return instance.ID == volume.AttachedTo && !topology.IsActiveLifecycle(instance.Lifecycle)
	})
	return volume
}

// An EtcdTag is the tag k8s.io/etcd/CLUSTER=MEMBER/MEMBER,MEMBER,… of an etcd volume.
type EtcdTag struct {
	Cluster, Member string
	// Members are all members of the etcd cluster, sorted.
	Members []string
}

// ParseEtcdTag finds the etcd tag among a volume's tags. ok is false if there is none.
func ParseEtcdTag(tags topology.Tags) (tag EtcdTag, ok bool) {
	for key, value := range tags {
		if cluster, found := strings.CutPrefix(key, topology.TagEtcdPrefix); found {
			member, list, _ := strings.Cut(value, "/")
			return EtcdTag{Cluster: cluster, Member: member, Members: slices.Sorted(strings.SplitSeq(list, ","))}, true
		}
	}
	return EtcdTag{}, false
}
