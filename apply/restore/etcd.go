package restore

import (
	"slices"
	"time"

	"github.com/quorate/quorate/topology"
)

// Etcd is the persisted state of etcd main between restores.
type Etcd struct {
	// ClusterID is in hexadecimal; empty until etcd has been seen with quorum.
	ClusterID string `json:"clusterID,omitempty"`
	// Outage is set while etcd is not seen with quorum. QuorumSeen is a time at which it had quorum. To save writes, it is only
	// updated at the first probe, when an outage begins or ends, or to invalidate a confirmation ID, the token with which an
	// operator approves a restore.
	Outage     bool      `json:"outage,omitempty"`
	QuorumSeen time.Time `json:"quorumSeen,omitzero"`
	// OutageSince is the first of the probes in a row that had [ProbeResult.InOutage]. Unlike Outage, it covers all etcd clusters,
	// and those that were never seen with quorum.
	OutageSince time.Time `json:"outageSince,omitzero"`
	// Alert is zero unless the data has changed in a way that no operator has accepted yet.
	Alert Alert `json:"alert,omitzero"`
}

// An Alert is an unexpected change of etcd's data.
type Alert struct {
	Since time.Time `json:"since,omitzero"`
	// PreviousID is set if the cluster ID changed without a restore by Quorate.
	PreviousID string `json:"previousID,omitempty"`
	// Mismatches counts the sampled keys that a restore did not bring back as the backup has them.
	Mismatches int `json:"mismatches,omitempty"`
}

// A ProbeResult is the result of one probe of etcd main.
type ProbeResult struct {
	// ClusterID is empty if no majority answered.
	ClusterID string
	At        time.Time
	// InOutage is set if any etcd cluster has lost quorum, or may have.
	InOutage bool
	// QuorumSeen is the last time at which this process saw quorum.
	QuorumSeen time.Time
	// ConfirmationIDs are the confirmation IDs that are set for the cluster.
	ConfirmationIDs []string
}

// Observe returns the state updated with a probe. The result is unchanged unless something relevant has happened, so that
// routine probes cause no write.
func (e Etcd) Observe(probe ProbeResult) Etcd {
	switch {
	case !probe.InOutage:
		e.OutageSince = time.Time{}
	case e.OutageSince.IsZero():
		e.OutageSince = probe.At
	}

	if probe.ClusterID == "" {
		if e.ClusterID != "" && !e.Outage {
			e.Outage = true
			e.QuorumSeen = slices.MaxFunc([]time.Time{e.QuorumSeen, probe.QuorumSeen}, time.Time.Compare)
		}
		return e
	}

	voidsID := slices.ContainsFunc(probe.ConfirmationIDs, func(id string) bool {
		_, at, isRestore := ParseID(id)
		return isRestore && !e.QuorumSeen.Truncate(time.Second).After(at) && probe.At.After(at)
	})
	if e.Outage || e.ClusterID == "" || voidsID {
		e.Outage = false
		e.QuorumSeen = probe.At
	}

	if e.ClusterID != "" && e.ClusterID != probe.ClusterID {
		e.Alert = Alert{Since: probe.At, PreviousID: e.ClusterID}
	}
	e.ClusterID = probe.ClusterID
	return e
}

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
		switch {
		case !slices.Contains(m.Listed, volume.Member):
			replace = append(replace, volume.Member)
			retire = append(retire, volume)
		case i == first && slices.Contains(m.Healthy, volume.Member):
		case i < mayLead:
			replace = append(replace, volume.Member)
		}
	}
	return replace, retire
}
