package topology

import "slices"

// MemberHealth is the observed health of one member. The zero value is MemberUnknown, which never counts as healthy.
type MemberHealth int

// The values of MemberHealth.
const (
	MemberUnknown MemberHealth = iota
	MemberHealthy
	MemberUnhealthy
)

// String is the word used in messages.
func (h MemberHealth) String() string {
	switch h {
	case MemberHealthy:
		return "healthy"
	case MemberUnhealthy:
		return "unhealthy"
	default:
		return "unknown"
	}
}

// EtcdMember is one etcd member as it was last observed.
type EtcdMember struct {
	Name    string
	Zone    string // the availability zone its instance and its volume live in
	Health  MemberHealth
	Learner bool // receives the log but does not vote yet
}

// EtcdCluster is one etcd cluster: all its members, and the zones whose control-plane node has not recovered yet.
type EtcdCluster struct {
	Name       string // as in the manifest: "main", "events"
	Members    []EtcdMember
	InProgress []string // zones whose control plane was taken out and has not recovered yet
}

// EtcdVolumesByGroup assigns the etcd volumes in t to control-plane groups. The instance of each group mounts one volume per etcd
// cluster from its own zone.
//
// A zone can have several groups, so attachments take precedence: attachedGroup returns the group of the instance that a volume
// is attached to, or zero. An unattached volume goes to the first group in its zone that has no volume of that etcd cluster.
func EtcdVolumesByGroup(t Topology, attachedGroup func(Volume) Ref) map[Ref][]Volume {
	byGroup := map[Ref][]Volume{}
	var unattached []Volume
	for _, volume := range EtcdVolumes(t) {
		if group := attachedGroup(volume); !group.IsZero() {
			byGroup[group] = append(byGroup[group], volume)
		} else {
			unattached = append(unattached, volume)
		}
	}

	groups := ControlPlaneGroups(t)
	for _, volume := range unattached {
		isSameEtcdCluster := func(other Volume) bool { return other.EtcdCluster == volume.EtcdCluster }
		i := slices.IndexFunc(groups, func(g AutoScalingGroup) bool {
			return slices.Contains(g.Zones, volume.Zone) && !slices.ContainsFunc(byGroup[g.Ref()], isSameEtcdCluster)
		})
		if i >= 0 {
			byGroup[groups[i].Ref()] = append(byGroup[groups[i].Ref()], volume)
		}
	}
	return byGroup
}

// EtcdVolumes returns the etcd volumes in t, except those that are tagged for deletion with their cluster ([TagRetired]).
func EtcdVolumes(t Topology) []Volume {
	return slices.DeleteFunc(Of[Volume](t), func(v Volume) bool { return v.EtcdCluster == "" || v.Tags[TagRetired] != "" })
}

// ControlPlaneGroups returns the Auto Scaling groups in t that have the control-plane role.
func ControlPlaneGroups(t Topology) []AutoScalingGroup {
	return slices.DeleteFunc(Of[AutoScalingGroup](t), func(g AutoScalingGroup) bool { return g.Role != ControlPlane })
}

// CountLostVolumes returns how many control-plane groups have no volume of an etcd cluster, and whether too few are left for a quorum.
func CountLostVolumes(have Topology, etcd string) (lost int, losesQuorum bool) {
	groups := len(ControlPlaneGroups(have))
	volumes := 0
	for _, volume := range EtcdVolumes(have) {
		if volume.EtcdCluster == etcd {
			volumes++
		}
	}

	lost = max(groups-volumes, 0)
	return lost, lost > 0 && 2*lost >= groups
}
