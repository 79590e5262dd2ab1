package restore

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// A Membership is the member list of one etcd cluster after etcd-manager has restored it.
type Membership struct {
	// Members are sorted by name, as [Restore.Members] returns them.
	Members []topology.Volume
	// Listed are the names on etcd's member list, and Healthy those that work.
	Listed, Healthy []string
}

// Fence returns the members whose nodes must be replaced after a restore, and the volumes that must be retired: retagged, so that
// etcd-manager ignores them.
//
// The etcd-manager whose name sorts first is the leader. It caches the restore command when it becomes leader, and only the one
// that executes the command drops it. Any other that has led a majority would restore again the next time it leads, so its node
// is replaced. The first listed member is kept if it is healthy: it has executed the command, or leads now and would have done
// so by now. The members that sort last can never lead a majority, and are kept too.
//
// A member that is not listed may have the data of an abandoned attempt, and etcd-manager never adds such a member. Its volume
// is retired, and its node is replaced.
func (m Membership) Fence() (replace []string, retire []topology.Volume) {
	mayLead := len(m.Members) - len(m.Members)/2
	first := slices.IndexFunc(m.Members, func(v topology.Volume) bool { return slices.Contains(m.Listed, v.Member) })

	for i, volume := range m.Members {
		isHealthyLeader := i == first && slices.Contains(m.Healthy, volume.Member)
		switch {
		case !slices.Contains(m.Listed, volume.Member):
			replace = append(replace, volume.Member)
			retire = append(retire, volume)
		case i < mayLead && !isHealthyLeader:
			replace = append(replace, volume.Member)
		}
	}
	return replace, retire
}
