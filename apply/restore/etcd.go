package restore

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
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
		return e.observeNoQuorum(probe)
	}
	return e.observeQuorum(probe)
}

// observeNoQuorum records the start of an outage. An etcd cluster that was never seen with quorum has none.
func (e Etcd) observeNoQuorum(probe ProbeResult) Etcd {
	if e.ClusterID == "" || e.Outage {
		return e
	}

	e.Outage = true
	if probe.QuorumSeen.After(e.QuorumSeen) {
		e.QuorumSeen = probe.QuorumSeen
	}
	return e
}

// observeQuorum ends an outage, and raises an alert if the cluster ID has changed.
func (e Etcd) observeQuorum(probe ProbeResult) Etcd {
	if e.Outage || e.ClusterID == "" || e.hasIDToInvalidate(probe) {
		e.Outage = false
		e.QuorumSeen = probe.At
	}

	if e.ClusterID != "" && e.ClusterID != probe.ClusterID {
		e.Alert = Alert{Since: probe.At, PreviousID: e.ClusterID}
	}
	e.ClusterID = probe.ClusterID
	return e
}

// hasIDToInvalidate reports whether a restore's confirmation ID was printed between QuorumSeen and the probe. An ID that was
// printed for an outage must not stay valid once etcd has quorum.
func (e Etcd) hasIDToInvalidate(probe ProbeResult) bool {
	quorumSeen := e.QuorumSeen.Truncate(time.Second) // the precision of the time in an ID
	return slices.ContainsFunc(probe.ConfirmationIDs, func(id string) bool {
		_, printedAt, isRestore := ParseID(id)
		return isRestore && !printedAt.Before(quorumSeen) && printedAt.Before(probe.At)
	})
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
