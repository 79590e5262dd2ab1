package restore

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Etcd is the persisted state of etcd main between restores.
type Etcd struct {
	// ClusterID is in hexadecimal. It is empty until etcd has been seen with quorum.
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
			if probe.QuorumSeen.After(e.QuorumSeen) {
				e.QuorumSeen = probe.QuorumSeen
			}
		}
		return e
	}

	// An ID that was printed for an outage must not stay valid once etcd has quorum.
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

// ReviewAlert returns the condition for an unexpected change of etcd's data, and adds a request to accept that data to a plan's
// ledger. The condition is zero if there is no alert, or if the request is confirmed.
func (e Etcd) ReviewAlert(ledger *confirm.Ledger) (why condition.Condition, accepted bool) {
	alert := e.Alert
	if alert.Since.IsZero() {
		return condition.Condition{}, false
	}

	request := ledger.Request(confirm.AcceptData, "accept the data that etcd has now", e.ClusterID, confirm.TimeFact(alert.Since))
	request = ledger.Add(request)
	if request.Confirmed {
		return condition.Condition{}, true
	}

	if alert.Mismatches > 0 {
		why = condition.Of(condition.RestoreMismatch, "keys", printable.Count(alert.Mismatches, "key"), "confirm", request.Value)
	} else {
		ids := condition.Long{Whole: fmt.Sprintf(" from %s to %s", alert.PreviousID, e.ClusterID)}
		why = condition.Of(condition.EtcdClusterReplaced, "ids", ids, "confirm", request.Value)
	}
	return why.WithSince(alert.Since), false
}

// CountRunningMembers returns how many members of etcd main have their volume on a running instance, and how many it has in all.
func CountRunningMembers(observed actual.State) (running, members int) {
	for _, volume := range topology.EtcdVolumes(observed.Topology) {
		if volume.EtcdCluster != "main" {
			continue
		}
		members = len(volume.Members)

		holder := observed.Facts.AttachedTo[volume.Ref()]
		isRunningHolder := func(instance topology.Instance) bool { return instance.ID == holder && instance.State == "running" }
		if slices.ContainsFunc(observed.Instances, isRunningHolder) {
			running++
		}
	}
	return running, members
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
